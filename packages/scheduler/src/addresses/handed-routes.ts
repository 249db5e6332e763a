import { isRolledOut, storedFacts, wantedRevision } from '@muster/core';
import type { ClusterSnapshot } from '@muster/core';
import { autoPort, routeKey } from '@muster/core/routes';
import type { Route } from '@muster/core/routes';
import type { AddressContent } from '../model/copy-address.ts';

/** Lets a unit keep a route that a rollout moves to another unit, until that unit is up. */
export function withHandedRoutes(
  snapshot: ClusterSnapshot,
  address: AddressContent,
): AddressContent {
  const { unit, machine, routes = [] } = address;
  const stored = snapshot.addresses.get(unit);
  const seen = new Set(routes.map(routeKey));
  // A copy that replaces another one inherits its routes.
  const kept = [stored?.get(machine), ...(stored?.values() ?? [])]
    .flatMap((each) => each?.routes ?? [])
    .filter((route) => seen.size < seen.add(routeKey(route)).size)
    .filter((route) => awaitsOtherUnit(snapshot, unit, route))
    .map((route) => ({ ...route, port: portFor(route, address) }));
  return kept.length === 0 ? address : { ...address, routes: [...routes, ...kept] };
}

/** Finds the route's port in the new address. Falls back to `autoPort`, which gets no requests. */
function portFor({ port }: Route, { routes = [], ports }: AddressContent): number {
  const open = new Set([...routes, ...ports].map((each) => each.port));
  if (open.has(port)) return port;
  return (open.size === 1 ? [...open][0] : undefined) ?? autoPort;
}

function awaitsOtherUnit(snapshot: ClusterSnapshot, name: string, route: Route): boolean {
  const project = snapshot.projects.get(snapshot.units.get(name)?.project?.name ?? '');
  if (project === undefined || isRolledOut(project)) return false;
  const hasRoute = (routes: readonly Route[] = []): boolean =>
    routes.some((each) => routeKey(each) === routeKey(route));
  const takers = [...(wantedRevision(snapshot, project)?.units ?? [])]
    .filter(([, { desiredState }]) => desiredState === 'launched')
    .filter(([unit, { hash }]) => hasRoute(storedFacts(snapshot, unit, hash).routing.routes))
    .map(([unit]) => unit);
  const isUp = (unit: string): boolean =>
    [...(snapshot.addresses.get(unit)?.values() ?? [])].some(
      (at) => at.isUp && hasRoute(at.routes),
    );
  return takers.length > 0 && !takers.includes(name) && !takers.some(isUp);
}
