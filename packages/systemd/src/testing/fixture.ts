import type { Log } from '@muster/core/runtime/log';

export interface LogLine {
  readonly level: 'debug' | 'info' | 'warn' | 'error';
  readonly fields: object;
  readonly message: string;
}

/** A log that keeps its lines for the test. */
export function memoryLog(): Log & { readonly lines: readonly LogLine[] } {
  const lines: LogLine[] = [];
  const at =
    (level: LogLine['level']) =>
    (fields: object, message: string): void =>
      void lines.push({ level, fields, message });
  return { lines, debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') };
}

/**
 * Calls `check` until it returns something other than null.
 * @throws after `timeoutMs`, with the result of `describe`
 */
export async function eventually<T>(
  check: () => Promise<T | null> | T | null,
  describe: () => unknown,
  timeoutMs = 10_000,
): Promise<T> {
  const deadline = performance.now() + timeoutMs;
  for (;;) {
    const found = await check();
    if (found !== null) return found;
    if (performance.now() > deadline) {
      const seconds = timeoutMs / 1_000;
      const saw = JSON.stringify(describe());
      throw new Error(`it did not happen within ${seconds} s; last seen: ${saw}`);
    }
    await new Promise((resolve) => setTimeout(resolve, 5));
  }
}
