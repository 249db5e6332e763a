import type { Clock } from '@muster/core/runtime/clock';
import { linkSignals } from '@muster/core/runtime/signals';

/** Sleeps for `ms`, or until one of the signals aborts. */
export async function sleepUntilAborted(
  clock: Clock,
  ms: number,
  signals: readonly AbortSignal[],
): Promise<void> {
  using linked = linkSignals(signals);
  if (!linked.signal.aborted) await clock.sleep(ms, linked.signal);
}
