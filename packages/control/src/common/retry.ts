import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { WriteContext } from './context.ts';
import { RequestError } from './errors.ts';

/** How long a request waits for the cluster view to reach a revision that it knows of. */
export const viewCatchUpTimeoutMs = 5000;
/** The pause after a conflict, in which the cluster view receives the other client's write. */
export const conflictPauseMs = 100;

/**
 * Repeats an optimistic write. `attempt` gets its number, from 1, and returns null after a conflict.
 * @returns the first other result, or null if all attempts had a conflict
 */
export async function retryOnConflict<T>(
  attempt: (number: number) => Promise<T | null>,
  maxAttempts = 5,
): Promise<T | null> {
  for (let number = 1; number <= maxAttempts; number += 1) {
    const result = await attempt(number);
    if (result !== null) return result;
  }
  return null;
}

/**
 * Like `retryOnConflict`, for a write that is decided from the latest snapshot of the cluster.
 * @throws {RequestError} with `message` if all attempts had a conflict
 */
export async function retryWithSnapshot<T>(
  { units, clock, signal }: WriteContext,
  message: string,
  attempt: (snapshot: ClusterSnapshot) => Promise<T | null>,
  maxAttempts?: number,
): Promise<T> {
  const view = await units.cluster();
  const result = await retryOnConflict(async () => {
    const written = await attempt(view.snapshot());
    if (written === null) await clock.sleep(conflictPauseMs, signal);
    return written;
  }, maxAttempts);
  if (result === null) throw new RequestError('conflict', message);
  return result;
}
