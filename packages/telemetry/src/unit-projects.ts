import type { Unit } from '@muster/core/model/unit';
import type { Clock } from '@muster/core/runtime/clock';
import { withTimeout } from '@muster/core/runtime/timeout';

/** The cache's lifetime. A project can adopt a unit without any event on the unit's machine. */
const freshForMs = 600_000;
const readTimeoutMs = 1000;

/**
 * Returns the project of each unit, or '' for one without. Units not yet read from etcd are
 * omitted.
 */
export type ProjectLookup = (units: readonly string[]) => Promise<ReadonlyMap<string, string>>;

interface UnitReader {
  units(
    names: readonly string[],
  ): Promise<ReadonlyMap<string, { readonly unit: Pick<Unit, 'project'> }>>;
}

/** Caches the projects of units, so that scrapes rarely read etcd and work during its outages. */
export function createProjectLookup(registry: UnitReader, clock: Clock): ProjectLookup {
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
    if (names.length > 0 && !isReading)
      await withTimeout(read(names, isStale), readTimeoutMs, clock);
    return known;
  };
}
