/* These functions say how the stored order of a host changes. Times are in ms since the epoch. */

import { backoffMs, printable } from '@muster/core';
import type { CertificateOrder } from '@muster/core/routes';

const hourMs = 3600_000;
const firstPauseMs = hourMs / 4;
const maxPauseMs = 6 * hourMs;
/** The longest of Let's Encrypt's limits counts a week. */
const maxRetryAfterMs = 7 * 24 * hourMs;
const maxProblemLength = 600;

export interface Failure {
  readonly message: string;
  /** As in `OrderError`. */
  readonly retryAfterMs: number | undefined;
  readonly isPathBroken: boolean;
}

/** Returns what is stored before the CA is asked. */
export function begunOrder(
  last: CertificateOrder | undefined,
  source: string,
  now: number,
): CertificateOrder {
  const attempts = (last?.attempts ?? 0) + 1;
  const nextAt = now + backoffMs(attempts, firstPauseMs, maxPauseMs);
  return { nextAt, attempts, source, problem: last?.problem };
}

export function failedOrder(
  begun: CertificateOrder,
  { message, retryAfterMs, isPathBroken }: Failure,
  now: number,
): CertificateOrder {
  const text = printable(message);
  const problem = text.length > maxProblemLength ? `${text.slice(0, maxProblemLength)}…` : text;
  if (retryAfterMs === undefined)
    return { ...begun, problem, challengePath: isPathBroken ? 'broken' : undefined };
  const nextAt = Math.max(begun.nextAt, now + Math.min(retryAfterMs, maxRetryAfterMs));
  return { ...begun, problem, nextAt, isLimited: true };
}

/**
 * Brings the next attempt forward. That attempt counts like any other, and is followed by a whole
 * pause. So there are at most four in an hour, and Let's Encrypt allows five to fail.
 */
export function mendedOrder(order: CertificateOrder, now: number): CertificateOrder {
  return { ...order, nextAt: Math.min(order.nextAt, now), challengePath: 'mended' };
}

/** Shortens a pause that only a clock that was ahead can have stored. null: it is plausible. */
export function correctedOrder(order: CertificateOrder, now: number): CertificateOrder | null {
  const longestMs = (order.isLimited ? maxRetryAfterMs : maxPauseMs) + hourMs;
  return order.nextAt > now + longestMs ? { ...order, nextAt: now + firstPauseMs } : null;
}
