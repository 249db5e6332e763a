/* These functions say how the stored order of a host changes. Times are in ms since the epoch. */

import type { ClusterSnapshot, Revision } from '@muster/core';
import { backoffMs, printable } from '@muster/core';
import { proxyCredentials } from '@muster/core/routes';
import type { CertificateOrder, RouteHost } from '@muster/core/routes';
import { certificateSourceOf } from './needs.ts';
import type { Issued } from './issuers.ts';

const hourMs = 3600_000;
const firstPauseMs = hourMs / 4;
const maxPauseMs = 6 * hourMs;
/** The longest of Let's Encrypt's limits counts a week. */
const maxRetryAfterMs = 7 * 24 * hourMs;
const maxProblemLength = 600;

interface Failure {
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

export interface Attempt {
  /** The record that the attempt was decided from. */
  readonly route: RouteHost;
  readonly source: string;
  readonly begun: CertificateOrder;
  /** Mod revision of the credential that it replaces. 0: there is none. */
  readonly replaces: Revision;
}

export type Outcome = Attempt &
  (
    | { readonly type: 'issued'; readonly issued: Issued }
    | { readonly type: 'failed'; readonly order: CertificateOrder }
  );

/**
 * Returns the present record with which an outcome is stored. null: it is of no use any more.
 * @param certificates - `Certificates=` of the proxy's unit
 */
export function recordFor(
  outcome: Outcome,
  { routes, credentials }: Pick<ClusterSnapshot, 'routes' | 'credentials'>,
  certificates: string,
): RouteHost | null {
  const { source, begun, replaces } = outcome;
  const route = routes.get(outcome.route.host);
  if (route === undefined) return null;
  if ((certificateSourceOf(route, certificates) ?? source) !== source) return null;
  const stored = credentials.get(proxyCredentials.issued + route.host);
  if ((stored?.modRevision ?? 0) > replaces) return null;
  if (outcome.type === 'issued' || route.modRevision === outcome.route.modRevision) return route;
  // Another leader may have made a later attempt.
  return route.order?.nextAt === begun.nextAt ? route : null;
}
