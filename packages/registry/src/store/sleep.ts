import type { Clock } from '@muster/core';
import { linkSignals } from '@muster/core';

/** Sleeps for `ms`, or until one of the signals aborts. */
export async function sleepUntilAborted(
  clock: Clock,
  ms: number,
  signals: readonly AbortSignal[],
): Promise<void> {
  const { signal, unlink } = linkSignals(signals);
  if (!signal.aborted) await clock.sleep(ms, signal);
  unlink();
}
