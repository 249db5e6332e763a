import type { ClusterSnapshot } from '@muster/core';
import { isHeld } from '@muster/core/recovery';
import { autoPort, hostUsesOf, routeKey } from '@muster/core/routes';
import type { Route } from '@muster/core/routes';
import type { AddressContent } from '../model/copy-address.ts';

/** Removes the routes whose host the unit does not own, and keeps those of copies that are down. */
export function withGrantedRoutes(
  snapshot: ClusterSnapshot,
  name: string,
  addresses: AddressContent[],
): AddressContent[] {
  const before = storedRoutes(snapshot, name);
  if (before.length === 0 && addresses.every(({ routes }) => routes === undefined))
    return addresses;
  const isLaunched = snapshot.units.get(name)?.desiredState === 'launched';
  const named = new Set(hostUsesOf(snapshot, name).map(routeKey));
  // Keep stored routes as placeholders: a new file without them may fail and be rolled back.
  const awaited = new Map(before.map((route) => [routeKey(route), { ...route, port: autoPort }]));
  // Keep hosts that the unit already has: in an adoption, unit and host change owner separately.
  const isGranted = ({ host }: Route): boolean =>
    before.some((route) => route.host === host) || mayGetHost(snapshot, name, host);
  return addresses.map(({ routes: own = [], isFailing, ...address }) => {
    const routes = own.filter(isGranted);
    if (!address.isUp && isFailing !== true) {
      if (!isLaunched) return address;
      const keys = new Set(routes.map(routeKey));
      for (const [key, route] of awaited) if (named.has(key) && !keys.has(key)) routes.push(route);
    }
    return routes.length === 0 ? address : { ...address, routes, ...(isFailing && { isFailing }) };
  });
}

/** Whether the routes in a unit's addresses may change although none of its own records does. */
export function hasOpenRoutes(snapshot: ClusterSnapshot, name: string): boolean {
  const stored = storedRoutes(snapshot, name);
  const uses = hostUsesOf(snapshot, name);
  const named = new Set(uses.map(routeKey));
  return (
    stored.some((route) => route.port === autoPort || !named.has(routeKey(route))) ||
    uses.some(
      ({ host, project }) =>
        project === undefined || snapshot.routes.get(host)?.project !== project,
    )
  );
}

export function storedRoutes({ addresses }: ClusterSnapshot, name: string): Route[] {
  return [...(addresses.get(name)?.values() ?? [])].flatMap(({ routes = [] }) => routes);
}

function mayGetHost(snapshot: ClusterSnapshot, name: string, host: string): boolean {
  const [unit, record] = [snapshot.units.get(name), snapshot.routes.get(host)];
  if (record === undefined) return false;
  if (unit !== undefined) return record.project === (unit.project?.name ?? null);
  // A kept unit that is not in the backup has no known owner. It gets a host that is in use only at
  // the end of the hold, when an operator has reviewed it.
  return isHeld(snapshot.restore) || (record.project === null && record.paths.length === 0);
}
