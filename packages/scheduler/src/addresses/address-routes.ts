import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { autoPort } from '@muster/core/model/route';
import type { Route } from '@muster/core/model/route';
import { isRolledOut, currentProjectRevision } from '@muster/core/projects/pending-writes';
import { isRestorePending } from '@muster/core/recovery/restore';
import { routeKey } from '@muster/core/routes/backends';
import { routeHostRefsOf } from '@muster/core/routes/host-references';
import { strictestAccessRules } from '@muster/core/routes/route-settings';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { withoutSurgePrefix } from '@muster/core/unit-file/surge-name';
import type { CopyAddressFields } from '../model/copy-address.ts';

/** Removes the routes whose host the unit does not own, and keeps those of copies that are down. */
export function withPermittedRoutes(
  snapshot: ClusterSnapshot,
  name: string,
  addresses: CopyAddressFields[],
): CopyAddressFields[] {
  const before = routesInAddresses(snapshot, name);
  if (before.length === 0 && addresses.every(({ routes }) => routes === undefined))
    return addresses;
  const isLaunched = snapshot.units.get(name)?.desiredState === 'launched';
  const named = new Set(routeHostRefsOf(snapshot, name).map(routeKey));
  // Keep stored routes as placeholders: a new file without them may fail and be rolled back.
  const awaited = new Map(before.map((route) => [routeKey(route), { ...route, port: autoPort }]));
  // When a project adopts a unit, the unit and its host names change their owner in separate
  // writes. The unit keeps the host names that it already serves, so that its routes have no gap.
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
export function mayRoutesChange(snapshot: ClusterSnapshot, name: string): boolean {
  const stored = routesInAddresses(snapshot, name);
  const uses = routeHostRefsOf(snapshot, name);
  const named = new Set(uses.map(routeKey));
  return (
    stored.some((route) => route.port === autoPort || !named.has(routeKey(route))) ||
    uses.some(
      ({ host, project }) =>
        project === undefined || snapshot.routes.get(host)?.project !== project,
    )
  );
}

export function routesInAddresses({ addresses }: ClusterSnapshot, name: string): Route[] {
  return [...(addresses.get(name)?.values() ?? [])].flatMap(({ routes = [] }) => routes);
}

function mayGetHost(snapshot: ClusterSnapshot, name: string, host: string): boolean {
  const [unit, record] = [snapshot.units.get(withoutSurgePrefix(name)), snapshot.routes.get(host)];
  if (record === undefined) return false;
  if (unit !== undefined) return record.project === (unit.project?.name ?? null);
  // A kept unit that is not in the backup has no known owner. It gets a host that is in use only at
  // the end of the hold, when an operator has reviewed it.
  return (
    isRestorePending(snapshot.restore) || (record.project === null && record.paths.length === 0)
  );
}

/** Returns the keys of routes that a rollout launches, but that none of its units publishes yet. */
export function unpublishedRolloutRoutes(snapshot: ClusterSnapshot): ReadonlySet<string> {
  const [named, listed] = [new Set<string>(), new Set<string>()];
  for (const project of snapshot.projects.values()) {
    if (isRolledOut(project)) continue;
    for (const [name, { hash, desiredState }] of currentProjectRevision(snapshot, project)?.units ??
      []) {
      if (desiredState !== 'launched') continue;
      for (const route of unitFactsIn(snapshot, name, hash).routing.routes ?? [])
        named.add(routeKey(route));
      // Skip destroyed units, whose addresses only hold the route until the new unit has it.
      if (!snapshot.units.has(name)) continue;
      for (const route of routesInAddresses(snapshot, name)) listed.add(routeKey(route));
    }
  }
  return named.difference(listed);
}

/** Lets a unit keep a route that a rollout moves to another unit, until that unit is up. */
export function withRoutesInHandover(
  snapshot: ClusterSnapshot,
  address: CopyAddressFields,
): CopyAddressFields {
  const { unit, machine, routes = [] } = address;
  const stored = snapshot.addresses.get(unit);
  const seen = new Set(routes.map(routeKey));
  // A copy that replaces another one inherits its routes.
  const kept = [stored?.get(machine), ...(stored?.values() ?? [])]
    .flatMap((each) => each?.routes ?? [])
    .filter((route) => seen.size < seen.add(routeKey(route)).size)
    .filter((route) => awaitsOtherUnit(snapshot, unit, route))
    // The copy may run a new version by now, whose access rules have to cover this route too.
    .map((route) => ({
      ...route,
      ...strictestAccessRules([route, ...routes]),
      port: portFor(route, address),
    }));
  return kept.length === 0 ? address : { ...address, routes: [...routes, ...kept] };
}

/** Finds the route's port in the new address. Falls back to `autoPort`, which gets no requests. */
function portFor({ port }: Route, { routes = [], ports }: CopyAddressFields): number {
  const open = new Set([...routes, ...ports].map((each) => each.port));
  if (open.has(port)) return port;
  return (open.size === 1 ? [...open][0] : undefined) ?? autoPort;
}

function awaitsOtherUnit(snapshot: ClusterSnapshot, name: string, route: Route): boolean {
  const project = snapshot.projects.get(snapshot.units.get(name)?.project?.name ?? '');
  if (project === undefined || isRolledOut(project)) return false;
  const hasRoute = (routes: readonly Route[] = []): boolean =>
    routes.some((each) => routeKey(each) === routeKey(route));
  const takers = [...(currentProjectRevision(snapshot, project)?.units ?? [])]
    .filter(([, { desiredState }]) => desiredState === 'launched')
    .filter(([unit, { hash }]) => hasRoute(unitFactsIn(snapshot, unit, hash).routing.routes))
    .map(([unit]) => unit);
  const isUp = (unit: string): boolean =>
    [...(snapshot.addresses.get(unit)?.values() ?? [])].some(
      (at) => at.isUp && hasRoute(at.routes),
    );
  return takers.length > 0 && !takers.includes(name) && !takers.some(isUp);
}
