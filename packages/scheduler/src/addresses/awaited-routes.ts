import { isRolledOut, storedFacts, wantedRevision } from '@muster/core';
import type { ClusterSnapshot } from '@muster/core';
import { routeKey } from '@muster/core/routes';
import { storedRoutes } from './granted-routes.ts';

/** Returns the keys of routes that a rollout launches, but that none of its units publishes yet. */
export function awaitedRoutes(snapshot: ClusterSnapshot): ReadonlySet<string> {
  const [named, listed] = [new Set<string>(), new Set<string>()];
  for (const project of snapshot.projects.values()) {
    if (isRolledOut(project)) continue;
    for (const [name, { hash, desiredState }] of wantedRevision(snapshot, project)?.units ?? []) {
      if (desiredState !== 'launched') continue;
      for (const route of storedFacts(snapshot, name, hash).routing.routes ?? [])
        named.add(routeKey(route));
      // Skip destroyed units, whose addresses only hold the route until the new unit has it.
      if (!snapshot.units.has(name)) continue;
      for (const route of storedRoutes(snapshot, name)) listed.add(routeKey(route));
    }
  }
  return new Set([...named].filter((key) => !listed.has(key)));
}
