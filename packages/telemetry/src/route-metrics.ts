import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { TrafficCounts } from '@muster/core/model/traffic';
import type { Clock } from '@muster/core/runtime/clock';
import { routesStatus } from '@muster/core/status/route-status';
import type { RouteStatus } from '@muster/core/status/route-status';
import type { MetricFactory } from './metric-factory.ts';

/** @param latest - returns the leader's snapshot, or undefined on a machine that does not lead */
export function addRouteMetrics(
  factory: MetricFactory,
  latest: () => ClusterSnapshot | undefined,
  clock: Clock,
): void {
  const read = routeReader(latest, clock);
  const byRoute = (name: string, help: string, valueOf: (route: RouteStatus) => number): void =>
    factory.computedByLabel('route', { name, help: `${help}; only on the leader.` }, () =>
      read().map((route) => [route.name, valueOf(route)]),
    );
  byRoute('muster_route_copies_up', 'Instances of a route that are up', ({ up }) => up);
  byRoute(
    'muster_route_copies_wanted',
    'Instances of a route that should be up',
    ({ wanted }) => wanted,
  );
  byRoute(
    'muster_route_proxies',
    'Proxies that are up and have loaded a route',
    ({ servedBy }) => servedBy.length,
  );

  const byHost = (
    name: string,
    help: string,
    valueOf: (certificate: NonNullable<RouteStatus['certificate']>) => number | null,
  ): void =>
    factory.computedByLabel('host', { name, help: `${help}; only on the leader.` }, () => {
      const values = new Map<string, number>();
      for (const { host, certificate, wanted } of read()) {
        const value = certificate && valueOf(certificate);
        if (value !== null && wanted > 0) values.set(host, value);
      }
      return values;
    });
  byHost(
    'muster_route_certificate_missing',
    'Whether a host lacks its certificate, 0 or 1',
    ({ state }) => Number(state === 'missing'),
  );
  byHost(
    'muster_route_certificate_expiring',
    "Whether less than a sixth of the lifetime of a host's certificate is left, 0 or 1",
    ({ state }) => Number(state === 'expiring' || state === 'expired'),
  );
  byHost(
    'muster_route_certificate_expiry_timestamp_seconds',
    'When the certificate of a host expires',
    ({ notAfter }) => notAfter && notAfter / 1000,
  );
}

/** @param totals - returns undefined on a machine without the proxy */
export function addTrafficMetrics(
  factory: MetricFactory,
  totals: () => ReadonlyMap<string, TrafficCounts> | undefined,
): void {
  const add = (name: string, help: string, valueOf: (counts: TrafficCounts) => number): void =>
    factory.computedByLabel('route', { name, help, type: 'counter' }, () =>
      [...(totals() ?? [])].map(([route, counts]) => [route, valueOf(counts)] as const),
    );
  add(
    'muster_route_requests_total',
    "Responses of this machine's proxy.",
    ({ requests }) => requests,
  );
  add(
    'muster_route_errors_total',
    "Responses of this machine's proxy with a status from 500 to 599.",
    ({ errors }) => errors,
  );
  add(
    'muster_route_response_seconds_total',
    "The sum of the response times, estimated from HAProxy's moving average.",
    ({ totalMs }) => totalMs / 1000,
  );
}

/** Caches the routes' status for one scrape, whose gauges are all collected in the same tick. */
function routeReader(
  latest: () => ClusterSnapshot | undefined,
  clock: Clock,
): () => readonly RouteStatus[] {
  let routes: readonly RouteStatus[] | null = null;
  return () => {
    const snapshot = latest();
    if (snapshot === undefined || snapshot.routes.size === 0) return [];
    routes ??= routesStatus(snapshot, clock.now()).routes;
    queueMicrotask(() => (routes = null));
    return routes;
  };
}
