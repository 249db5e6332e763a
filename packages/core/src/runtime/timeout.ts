import type { Clock } from './clock.ts';

/** setTimeout would fire at once for a delay above 24 days, and warns of a negative one. */
const validDelay = (ms: number): number => Math.max(0, Math.min(ms, 2 ** 31 - 1));

/**
 * Returns the result of the work, or null after `ms` or when `signal` aborts. The work is not
 * canceled. To cancel it, give it `linkSignals([signal, AbortSignal.timeout(ms)])` instead.
 */
export async function withTimeout<T>(
  work: Promise<T>,
  ms: number,
  clock: Pick<Clock, 'sleep'>,
  signal?: AbortSignal,
): Promise<T | null> {
  if (clock === realTimer && signal === undefined) return withRealTimeout(work, ms);
  const timer = new AbortController();
  // Without an abort reason, Node would create an exception with a costly stack trace.
  const cancelTimer = (): void => timer.abort('canceled');
  if (signal?.aborted === true) cancelTimer();
  signal?.addEventListener('abort', cancelTimer);
  try {
    return await Promise.race([work, clock.sleep(ms, timer.signal).then(() => null)]);
  } finally {
    signal?.removeEventListener('abort', cancelTimer);
    cancelTimer();
  }
}

/** Avoids the cost of an AbortController, because each call to etcd comes this way. */
function withRealTimeout<T>(work: Promise<T>, ms: number): Promise<T | null> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(resolve, validDelay(ms), null);
    work.finally(() => clearTimeout(timer)).then(resolve, reject);
  });
}

/** The `sleep` of the real clock, for `withTimeout` in code that is never simulated. */
export const realTimer: Pick<Clock, 'sleep'> = {
  sleep: (ms, signal) =>
    new Promise((resolve) => {
      if (signal.aborted) return resolve();
      const wake = (): void => {
        clearTimeout(timer);
        signal.removeEventListener('abort', wake);
        resolve();
      };
      const timer = setTimeout(wake, validDelay(ms));
      signal.addEventListener('abort', wake);
    }),
};
