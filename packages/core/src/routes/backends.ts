import type { Address } from '../model/address.ts';
import { autoPort } from '../model/route.ts';
import type { Route, RouteAccessRules } from '../model/route.ts';
import { isIpAddress } from '../options/ports.ts';
import { isSurgeName, withoutSurgePrefix } from '../unit-file/surge-name.ts';
import { strictestAccessRules } from './route-settings.ts';

export interface RouteBackend extends Pick<
  Address,
  'unit' | 'machine' | 'ip' | 'isUp' | 'isFailing' | 'isStandby'
> {
  readonly port: number;
  readonly isH2c?: true;
  readonly hasReuse?: true;
  readonly hasPostReuse?: true;
  /** The access rules in the copy's own file. Absent if it has none. */
  readonly rules?: RouteAccessRules;
}

/** Identifies a route: `shop.example.com/` or `shop.example.com/api`. */
export function routeKey({ host, path }: Pick<Route, 'host' | 'path'>): string {
  return host + path;
}

/** Groups copies by `routeKey`, including those that are not up. A stopped unit has none. */
export function backendsByRoute(
  addresses: Iterable<Address>,
): ReadonlyMap<string, readonly RouteBackend[]> {
  const byRoute = new Map<string, RouteBackend[]>();
  for (const { unit, machine, ip, isUp, isFailing, isStandby, routes = [] } of addresses) {
    for (const route of routes) {
      const copies = byRoute.get(routeKey(route)) ?? [];
      const { port, isH2c, hasReuse, hasPostReuse, auth, allow } = route;
      const own = {
        ...(isH2c && { isH2c }),
        ...(hasReuse && { hasReuse }),
        ...(hasPostReuse && { hasPostReuse }),
        ...((auth ?? allow) && { rules: strictestAccessRules([route]) }),
      };
      copies.push({ unit, machine, ip, isUp, isFailing, isStandby, port, ...own });
      byRoute.set(routeKey(route), copies);
    }
  }
  return byRoute;
}

/**
 * Returns the copies that get a route's requests: those that are up, or else the failing ones. Of
 * these, copies on standby are used only if there are no others.
 */
export function activeBackends(copies: readonly RouteBackend[]): RouteBackend[] {
  const usable = copies.filter(hasValidAddress);
  const up = usable.filter(({ isUp }) => isUp);
  const best = up.length > 0 ? up : usable.filter(({ isFailing }) => isFailing);
  const preferred = best.filter(({ isStandby }) => isStandby !== true);
  return preferred.length > 0 ? preferred : best;
}

/**
 * Returns the instance that gets a route's requests if its surge copies all refuse connections. It
 * need not be up: it keeps its port when it restarts, so a proxy that gets no more updates still
 * finds it after the surge copies have ended.
 */
export function fallbackBackend(copies: readonly RouteBackend[]): RouteBackend | undefined {
  const surges = activeBackends(copies).filter(({ unit }) => isSurgeName(unit));
  const names = new Set(surges.map(({ unit }) => withoutSurgePrefix(unit)));
  const instances = copies
    .filter((copy) => names.has(copy.unit) && hasValidAddress(copy))
    .sort((a, b) => (`${a.unit} ${a.machine}` < `${b.unit} ${b.machine}` ? -1 : 1));
  return instances.find(({ isUp }) => isUp) ?? instances[0];
}

/** Machines report these values themselves, and they go into HAProxy's configuration file. */
export function hasValidAddress({ ip, port }: RouteBackend): boolean {
  return isIpAddress(ip) && port !== autoPort && port <= 65_535;
}

/** Whether proxies send requests to a copy. The scheduler asks this before it stops one. */
export function receivesProxyRequests(
  addresses: ReadonlyMap<string, ReadonlyMap<string, Address>>,
  { unit, machine }: Pick<Address, 'unit' | 'machine'>,
): boolean {
  const routes = addresses.get(unit)?.get(machine)?.routes ?? [];
  if (routes.length === 0) return false;
  const copies = backendsByRoute([...addresses.values()].flatMap((of) => [...of.values()]));
  return routes
    .flatMap((route) => activeBackends(copies.get(routeKey(route)) ?? []))
    .some((copy) => copy.unit === unit && copy.machine === machine);
}
