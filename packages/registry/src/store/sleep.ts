import type { Clock } from '@muster/core';

/**
 * Sleeps until the time is over or one of the signals aborts. AbortSignal.any is not used: on Node
 * 20 it leaks memory when a signal lives as long as the process.
 */
export async function sleepUntilAborted(
  clock: Clock,
  ms: number,
  signals: readonly AbortSignal[],
): Promise<void> {
  const woken = new AbortController();
  // Without a reason, Node would create an exception with a stack trace.
  const wake = (): void => woken.abort('woken');
  if (signals.some((signal) => signal.aborted)) return;
  for (const signal of signals) signal.addEventListener('abort', wake);
  await clock.sleep(ms, woken.signal);
  for (const signal of signals) signal.removeEventListener('abort', wake);
}
