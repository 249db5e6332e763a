import { withTimeout } from '@muster/core';
import type { Clock, Unit } from '@muster/core';

/** A project can adopt a unit without any change on its machine, which notices that after this time. */
const freshForMs = 600_000;
const patienceMs = 1000;

/** Returns the project of each unit, or '' for one without. A unit is missing until etcd has told. */
export type ProjectsOf = (units: readonly string[]) => Promise<ReadonlyMap<string, string>>;

interface UnitReader {
  units(
    names: readonly string[],
  ): Promise<ReadonlyMap<string, { readonly unit: Pick<Unit, 'project'> }>>;
}

/** Remembers the projects of units, so that a scrape seldom reads etcd, and outlasts its outage. */
export function unitProjects(registry: UnitReader, clock: Clock): ProjectsOf {
  const known = new Map<string, string>();
  let freshUntil = -Infinity;
  let isReading = false;
  const read = async (names: readonly string[], isAll: boolean): Promise<void> => {
    isReading = true;
    const found = await registry.units(names).catch(() => null);
    isReading = false;
    if (found === null) return;
    for (const name of names) known.set(name, found.get(name)?.unit.project?.name ?? '');
    if (isAll) freshUntil = clock.monotonic() + freshForMs;
  };
  return async (units) => {
    const wanted = new Set(units);
    for (const name of known.keys()) if (!wanted.has(name)) known.delete(name);
    const isStale = clock.monotonic() >= freshUntil;
    const names = units.filter((name) => isStale || !known.has(name));
    if (names.length > 0 && !isReading) await withTimeout(read(names, isStale), patienceMs, clock);
    return known;
  };
}
