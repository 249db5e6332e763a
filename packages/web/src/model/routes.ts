import type { RoutesBody } from '@muster/protocol';
import type { Status } from './status.ts';

export type Route = RoutesBody['routes'][number];

export const proxyMarks = {
  up: 'up',
  down: 'failed',
  away: 'pending',
  absent: 'failed',
} as const satisfies Record<RoutesBody['proxies'][number]['state'], Status>;

/** Returns a route's status. It is `failed` if requests fail and will not recover on their own. */
export function statusOfRoute(route: Route, proxies: RoutesBody['proxies']): Status {
  const { up, wanted, servedBy, certificate } = route;
  if (wanted === 0) return 'idle';
  const hasProxy = proxies.some(({ state }) => state === 'up' || state === 'away');
  if (!hasProxy || certificate?.state === 'expired') return 'failed';
  if (certificate?.state === 'missing') return certificate.order?.problem ? 'failed' : 'pending';
  if (up === 0) return 'pending';
  return up < wanted || servedBy.length < proxies.length ? 'changing' : 'up';
}
