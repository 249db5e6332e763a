import { isRolledOut, storedFacts, wantedRevision } from '@muster/core';
import type { ClusterSnapshot } from '@muster/core';
import { routeKey } from '@muster/core/routes';
import type { Route } from '@muster/core/routes';
import type { AddressContent } from '../model/copy-address.ts';

/** A unit keeps a route that a rollout gives to another unit, until a copy of that one is up. */
export function withHandedRoutes(
  snapshot: ClusterSnapshot,
  address: AddressContent,
): AddressContent {
  const { unit, machine, routes = [] } = address;
  const own = new Set(routes.map(routeKey));
  const kept = (snapshot.addresses.get(unit)?.get(machine)?.routes ?? []).filter(
    (route) => !own.has(routeKey(route)) && awaitsOtherUnit(snapshot, unit, route),
  );
  return kept.length === 0 ? address : { ...address, routes: [...routes, ...kept] };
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
