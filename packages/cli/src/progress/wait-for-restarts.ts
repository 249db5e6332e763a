import { setTimeout as sleep } from 'node:timers/promises';
import type { RestartsBody } from '@muster/protocol';
import { InterruptedError, OperationError } from '../args/errors.ts';
import { isUnavailable } from '../connection/is-unavailable.ts';
import { printable } from '../output/plain-text.ts';
import type { Terminal } from '../output/terminal.ts';
import { RestartProgress } from './restart-progress.ts';
import { untilInterrupted } from './until-interrupted.ts';

interface Waiting {
  readonly read: () => Promise<RestartsBody>;
  readonly print: (line: string) => void;
  readonly terminal: Terminal;
  readonly limitMs: number;
}

const pauseMs = 300;
/** Without a terminal, a message about waiting appears after this time without another line. */
const messageIntervalMs = 10_000;
/** musterd may be restarted meanwhile. */
const outageMs = 30_000;

/**
 * Follows the restarts for a new credential, which the leader makes.
 * @throws {OperationError} if a unit fails, or it takes longer than the limit
 * @throws {InterruptedError}
 */
export async function waitForRestarts(waiting: Waiting): Promise<void> {
  try {
    if (await untilInterrupted((signal) => follow(waiting, signal))) {
      throw new InterruptedError('interrupted; the value is stored, and the restarts go on');
    }
  } finally {
    waiting.terminal.progress(null);
  }
}

async function follow(
  { read, print, terminal, limitMs }: Waiting,
  signal: AbortSignal,
): Promise<void> {
  const progress = new RestartProgress();
  const begun = performance.now();
  let [answeredAt, saidAt] = [begun, begun];
  for (;;) {
    const askedAt = performance.now();
    const body = await read().catch((error: unknown) => {
      if (isUnavailable(error) && askedAt - answeredAt < outageMs) return null;
      throw error;
    });
    const now = performance.now();
    let text = `waiting for ${body === null ? 'musterd' : 'etcd'}`;
    if (body !== null) answeredAt = now;
    if (body !== null && body.silentSince === undefined) {
      const { lines, waitsFor, failure } = progress.next(body.copies, now);
      for (const line of lines) print(printable(line));
      if (lines.length > 0) saidAt = now;
      if (failure !== null) throw new OperationError(printable(failure));
      if (waitsFor === null) return;
      text = printable(`waiting for ${waitsFor}`);
    }
    if (now - begun >= limitMs) {
      throw new OperationError(
        `the restarts are not done after ${limitMs / 1000} s, and go on (${text})`,
      );
    }
    terminal.progress(text);
    if (!terminal.isLive && now - saidAt >= messageIntervalMs) {
      terminal.printError(text);
      saidAt = now;
    }
    // In a large cluster an answer takes long, and musterd has other work.
    await sleep(Math.min(5000, Math.max(pauseMs, 4 * (now - askedAt))), undefined, { signal });
  }
}
