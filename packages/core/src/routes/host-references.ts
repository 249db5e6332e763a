import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import type { Route } from '../model/route.ts';
import { unitFactsOf, unitFactsIn } from '../unit-facts/unit-facts.ts';
import { withoutSurgePrefix } from '../unit-file/surge-name.ts';
import { templateOrName, parseUnitName } from '../unit-file/unit-name.ts';

/** One `Route=` line in one of a unit's files. It reserves the host against other owners. */
export interface RouteHostRef extends Route {
  readonly unit: string;
  /** The unit's project. Null outside of projects, undefined if only a copy of the unit is left. */
  readonly project: string | null | undefined;
  /**
   * The kind of file that contains the route:
   * - `unit`: the stored file of a unit, which may be stopped.
   * - `template`: the file of a template, which serves nothing itself.
   * - `copy`: another file, which a machine runs, keeps since a restore, or is about to get.
   * - `rollback`: the last healthy version of a change that is not complete.
   * - `revision`: a file in a project's wanted revision that the stored unit does not have yet.
   */
  readonly source: 'unit' | 'template' | 'copy' | 'rollback' | 'revision';
}

/**
 * Returns the `Route=` lines that name each host, by host.
 * @param names - the units to look at, besides those of revisions; all by default
 */
export function routeHostRefs(
  snapshot: ClusterSnapshot,
  names: Iterable<string> = new Set([...snapshot.units.keys(), ...snapshot.states.keys()]),
): ReadonlyMap<string, readonly RouteHostRef[]> {
  const ofUnits = [...names].flatMap((name) => routeHostRefsOf(snapshot, name));
  return Map.groupBy([...ofUnits, ...usesOfRevisions(snapshot)], ({ host }) => host);
}

/** Returns the routes in all files of one unit, except the files in project revisions. */
export function routeHostRefsOf(snapshot: ClusterSnapshot, name: string): RouteHostRef[] {
  const unit = snapshot.units.get(name);
  const owner = snapshot.units.get(withoutSurgePrefix(name));
  const project = owner && (owner.project?.name ?? null);
  const uses: RouteHostRef[] = [];
  const seen: string[] = [];
  const add = (hash: string | undefined, from: RouteHostRef['source'], excerpt?: string): void => {
    if (hash === undefined || seen.includes(hash)) return;
    seen.push(hash);
    const isStored = snapshot.files.has(hash);
    const facts = isStored ? unitFactsIn(snapshot, name, hash) : unitFactsOf(name, excerpt);
    for (const route of facts.routing.routes ?? []) {
      const source = parseUnitName(name).isTemplate ? 'template' : from;
      uses.push({ ...route, unit: name, project, source });
    }
  };
  add(unit?.hash, 'unit');
  for (const { hash, kept } of snapshot.states.get(name)?.values() ?? [])
    add(hash, 'copy', kept?.excerpt);
  if (unit === undefined) return uses;
  for (const { hash } of snapshot.assignments.get(name)?.values() ?? []) add(hash, 'copy');
  add(snapshot.placements.get(name)?.hash, 'copy');
  if (snapshot.changes.size > 0)
    add(snapshot.changes.get(templateOrName(name))?.lastHealthy.get(name), 'rollback');
  return uses;
}

function usesOfRevisions(snapshot: ClusterSnapshot): RouteHostRef[] {
  const uses: RouteHostRef[] = [];
  for (const { name: project, revision: number } of snapshot.projects.values()) {
    const revision = snapshot.projectRevisions.get(project)?.get(number);
    for (const [unit, { hash }] of revision?.units ?? []) {
      const stored = snapshot.units.get(unit);
      if (stored?.hash === hash && stored.project?.name === project) continue;
      for (const route of unitFactsIn(snapshot, unit, hash).routing.routes ?? [])
        uses.push({ ...route, unit, project, source: 'revision' });
    }
  }
  return uses;
}
