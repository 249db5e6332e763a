/** How many times a renewal may be sent before its deadline, at equal intervals. */
export const maxSendsPerRenewal = 5;

const maxEveryMs = 2000;
const minDeadlineMs = 500;
const maxDeadlineMs = 2000;

/**
 * Returns the time from sending the last answered renewal until the next one is due.
 * @param isUrgent - whether units stop half a TTL after that renewal. The next one then comes early
 *   enough to leave time for an etcd election.
 */
export function leaseRenewIntervalMs(ttlMs: number, isUrgent = false): number {
  return Math.min(ttlMs / (isUrgent ? 8 : 3), maxEveryMs);
}

/** Returns the timeout of a renewal. Sending it again does not extend the timeout. */
export function renewalDeadlineMs(ttlMs: number): number {
  return Math.max(minDeadlineMs, Math.min(ttlMs / 4, maxDeadlineMs));
}
