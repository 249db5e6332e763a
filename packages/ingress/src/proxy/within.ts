import type { Clock } from '@muster/core';

/** Waits for the work, but not beyond the time or the signal. undefined: the work goes on. */
export async function within<T>(
  work: Promise<T>,
  ms: number,
  clock: Clock,
  signal: AbortSignal,
): Promise<T | undefined> {
  const timer = new AbortController();
  const end = (): void => timer.abort('ended');
  if (signal.aborted) end();
  signal.addEventListener('abort', end);
  try {
    return await Promise.race([work, clock.sleep(ms, timer.signal).then(() => undefined)]);
  } finally {
    signal.removeEventListener('abort', end);
    end();
  }
}
