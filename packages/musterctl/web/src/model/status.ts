import { keptCopyNote } from '@muster/core/recovery/restore';
import type { Condition } from '@muster/core/status/condition';
import {
  healthCheckNote,
  explainFailure,
  needsAttention,
} from '@muster/core/status/failure-phrases';
import type { RoutesBody, UnitStateBody } from '@muster/protocol/bodies';

/** The display statuses, worst first. `pending` means that no machine can take the unit. */
export const statusesWorstFirst = [
  'failed',
  'unhealthy',
  'ended',
  'flapping',
  'pending',
  'changing',
  'up',
  'idle',
] as const;
export type DisplayStatus = (typeof statusesWorstFirst)[number];

export const statusLabel = (status: DisplayStatus): string =>
  status === 'idle' ? 'not running' : status;

export const isProblemStatus = (status: DisplayStatus): boolean =>
  statusesWorstFirst.indexOf(status) <= statusesWorstFirst.indexOf('pending');

export function worseStatus(a: DisplayStatus, b: DisplayStatus): DisplayStatus {
  return statusesWorstFirst.indexOf(a) < statusesWorstFirst.indexOf(b) ? a : b;
}

/** Sorts problems first. Other rows keep their order, so that a restart moves no row. */
export function problemsFirst(
  a: { readonly status: DisplayStatus },
  b: { readonly status: DisplayStatus },
): number {
  return Number(isProblemStatus(b.status)) - Number(isProblemStatus(a.status));
}

const statusByCondition: Readonly<Record<Condition, DisplayStatus>> = {
  failed: 'failed',
  flapping: 'flapping',
  unhealthy: 'unhealthy',
  ended: 'ended',
  unknown: 'ended',
  restarting: 'changing',
  starting: 'changing',
  changing: 'changing',
  up: 'up',
  finished: 'idle',
  skipped: 'idle',
  idle: 'idle',
};

/** Returns the status of a copy that systemd has reported on, and why it is not up. */
export function evaluateCopyStatus(state: UnitStateBody): {
  readonly status: DisplayStatus;
  readonly reason: string | null;
} {
  const { condition } = state;
  const hasFailed = condition === 'restarting' && needsAttention(state);
  // A newer musterd can send a condition that this page does not know.
  const status = hasFailed ? 'failed' : (statusByCondition[condition] ?? 'changing');
  return {
    status,
    reason: explainFailure(state) ?? healthCheckNote(state) ?? (state.kept ? keptCopyNote : null),
  };
}

export type Route = RoutesBody['routes'][number];

export const statusByProxyState = {
  up: 'up',
  down: 'failed',
  away: 'pending',
  absent: 'failed',
} as const satisfies Record<RoutesBody['proxies'][number]['state'], DisplayStatus>;

/** Returns a route's status, which is red only while musterd reports a problem with it. */
export function statusOfRoute(
  { up, wanted, servedBy }: Route,
  proxies: RoutesBody['proxies'],
  hasProblem: boolean,
): DisplayStatus {
  if (hasProblem) return 'unhealthy';
  if (wanted === 0) return 'idle';
  if (up === 0) return 'pending';
  return up < wanted || servedBy.length < proxies.length ? 'changing' : 'up';
}
