import { currentFactsOf } from '../data/directories.ts';
import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import { shortList } from '../text/first-few.ts';
import { withoutSurgePrefix } from '../unit-file/surge-name.ts';
import { parseUnitName, templateOrName } from '../unit-file/unit-name.ts';
import { isServing } from './condition.ts';

const servingCounts = new WeakMap<ClusterSnapshot, ReadonlyMap<string, number>>();

/**
 * Returns the template of an instance for which the others can stand in, and else the unit itself.
 * Named instances do different work, and sticky ones have different data.
 */
export function serviceOf(snapshot: ClusterSnapshot, unit: string): string {
  const isNumbered = /^\d+$/.test(parseUnitName(unit).instance ?? '');
  const isReplica = isNumbered && !currentFactsOf(snapshot, unit).requirements.isSticky;
  return isReplica ? templateOrName(unit) : unit;
}

/** Counts the serving copies of a unit's service, with surge copies. */
export function countServing(snapshot: ClusterSnapshot, unit: string): number {
  const counts = servingCounts.getOrInsertComputed(snapshot, () => {
    const found = new Map<string, number>();
    for (const [name, states] of snapshot.states) {
      const service = serviceOf(snapshot, withoutSurgePrefix(name));
      found.set(service, (found.get(service) ?? 0) + [...states.values()].filter(isServing).length);
    }
    return found;
  });
  return counts.get(serviceOf(snapshot, unit)) ?? 0;
}

/**
 * Whether a unit is a service that should be running now, unlike a job or a unit that a user has
 * stopped. One that an unfinished move or restore has stopped is still wanted.
 */
export function isWantedService(snapshot: ClusterSnapshot, unit: string): boolean {
  const isLaunched =
    snapshot.units.get(unit)?.desiredState === 'launched' ||
    [...snapshot.dataOperations.values()].some(
      ({ phase, launched }) => phase !== 'over' && launched.includes(unit),
    );
  if (!isLaunched || !unit.endsWith('.service')) return false;
  return !parseUnitName(unit).isTemplate && !currentFactsOf(snapshot, unit).isOneshot;
}

/** Returns the services among these units of which no copy serves. A template stands for its instances. */
export function downServices(snapshot: ClusterSnapshot, units: readonly string[]): string[] {
  const down = units.filter(
    (unit) => isWantedService(snapshot, unit) && countServing(snapshot, unit) === 0,
  );
  return [...new Set(down.map((unit) => serviceOf(snapshot, unit)))];
}

/** Returns a clause such as `db.service is down`. */
export function downClause(units: readonly string[]): string {
  return `${shortList(units)} ${units.length === 1 ? 'is' : 'are'} down`;
}
