import type { Clock } from './clock.ts';

interface Period {
  readonly clock: Pick<Clock, 'sleep'>;
  /** The pause between the end of one run and the start of the next. */
  readonly everyMs: number;
  /** The pause before the first run. Without it, that run starts at once. */
  readonly firstAfterMs?: number;
  readonly signal: AbortSignal;
}

/**
 * Repeats `work` until the signal aborts and the current run has ended. If `work` throws, the loop
 * ends and rejects. For work that events should wake, or that needs a backoff, use `ReconcileLoop`.
 */
export async function runPeriodically(
  { clock, everyMs, firstAfterMs, signal }: Period,
  work: () => Promise<void> | void,
): Promise<void> {
  if (firstAfterMs !== undefined) await clock.sleep(firstAfterMs, signal);
  while (!signal.aborted) {
    await work();
    await clock.sleep(everyMs, signal);
  }
}
