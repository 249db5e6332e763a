/** How often at most a renewal is sent before its deadline, at equal intervals, while no answer comes. */
export const maxRenewalAttempts = 5;

const maxEveryMs = 2000;
const minDeadlineMs = 500;
const maxDeadlineMs = 2000;

/**
 * Returns the time from sending the last answered renewal until the next one is due.
 * @param isUrgent - units stop half a ttl after that renewal. An election of etcd has to fit into
 * what is left of this time when the next one is due.
 */
export function renewEveryMs(ttlMs: number, isUrgent = false): number {
  return Math.min(ttlMs / (isUrgent ? 8 : 3), maxEveryMs);
}

/**
 * Returns how long to wait for the answer to a renewal. Sending it again does not extend this time.
 */
export function renewalDeadlineMs(ttlMs: number): number {
  return Math.max(minDeadlineMs, Math.min(ttlMs / 4, maxDeadlineMs));
}
