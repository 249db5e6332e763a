import type { UnitRegistry, UnitWrite } from '@muster/core/interfaces/unit-registry';
import type { Origin } from '@muster/core/model/unit';
import { pinWriteBeforeDestroy } from '@muster/core/projects/destroyed-data';
import { isRestorePending } from '@muster/core/recovery/restore';
import { fallbackOnError, StoreFullError } from '@muster/core/runtime/errors';
import { unitFactsOf } from '@muster/core/unit-facts/unit-facts';
import type { DestroyResultBody } from '@muster/protocol/bodies';
import { retryOnConflict } from '../common/retry.ts';
import { renderOwningProject } from '../render/render.ts';
import type { StoredUnit } from './decide-unit-write.ts';
import { restoreHoldField } from './held-requests.ts';

/**
 * Destroys units. A unit that does not exist is no error. @returns a result for each name, in order
 */
export async function destroyUnits(
  registry: UnitRegistry,
  names: readonly string[],
  origin: Origin,
): Promise<readonly DestroyResultBody[]> {
  const results = new Map<string, DestroyResultBody>();
  let remaining = names;
  await retryOnConflict(async () => {
    if (remaining.length === 0) return true;
    const stored = await registry.units(remaining);
    for (const name of remaining)
      results.set(name, { name, result: stored.has(name) ? 'conflict' : 'absent', revision: 0 });
    const found = remaining.flatMap((name) => stored.get(name) ?? []);
    if (!(await noteDataInPins(registry, found))) return null;
    const writes = found.map(({ unit }): UnitWrite => {
      return { name: unit.name, expect: unit.modRevision, set: null, destroyedBy: origin };
    });
    const written = await registry.write(writes);
    found.forEach(({ unit, file }, i) => {
      if (written[i]?.type !== 'written') return;
      results.set(unit.name, {
        name: unit.name,
        result: 'destroyed',
        revision: written[i].revision,
        ...renderOwningProject(unit),
        ...(unitFactsOf(unit.name, file).isSticky ? { isSticky: true } : {}),
      });
    });
    remaining = remaining.filter((name) => results.get(name)?.result === 'conflict');
    return remaining.length === 0 ? true : null;
  });
  if ((await restoreHoldField(registry)).isHeld) await releaseDestroyed(registry, results, origin);
  await releaseUnknown(registry, results, origin);
  return names.flatMap((name) => results.get(name) ?? []);
}

/** @returns false if a pin has changed meanwhile */
async function noteDataInPins(
  registry: UnitRegistry,
  found: readonly StoredUnit[],
): Promise<boolean> {
  const withData = found.filter(({ unit, file }) => unitFactsOf(unit.name, file).data.length > 0);
  if (withData.length === 0) return true;
  const snapshot = (await registry.cluster()).snapshot();
  // A pin that is written during the hold would override what the machines remember.
  if (isRestorePending(snapshot.restore)) return true;
  const writes = withData.flatMap(({ unit }) =>
    pinWriteBeforeDestroy(snapshot, unit, unit.project?.name),
  );
  if (writes.length === 0) return true;
  // Destroying units is how a user makes room in a full etcd, so it must work without the note.
  const result = await registry.writePins(writes).catch(fallbackOnError(StoreFullError, null));
  return result === null || result.type === 'written';
}

/** Releases units destroyed during the hold, which machines would keep as unknown to the backup. */
async function releaseDestroyed(
  registry: UnitRegistry,
  results: ReadonlyMap<string, DestroyResultBody>,
  origin: Origin,
): Promise<void> {
  const { states, assignments } = (await registry.cluster()).snapshot();
  const destroyed = [...results.values()].filter(({ result }) => result === 'destroyed');
  const releases = destroyed.flatMap(({ name: unit }) => {
    const machines = [states, assignments].flatMap((all) => [...(all.get(unit)?.keys() ?? [])]);
    return [...new Set(machines)].map((machine) => ({ unit, machine, origin }));
  });
  await registry.restores.releaseKept(releases);
}

/**
 * Ends the kept copies of units that had no record. For units with a record the leader does this,
 * after it has withdrawn their assignments.
 */
async function releaseUnknown(
  registry: UnitRegistry,
  results: Map<string, DestroyResultBody>,
  origin: Origin,
): Promise<void> {
  const gone = [...results.values()].filter(({ result }) => result === 'absent');
  const kept = await registry.restores.kept(gone.map(({ name }) => name));
  if (kept.size === 0) return;
  const copies = [...kept.values()].flat();
  await registry.restores.releaseKept(
    copies.map(({ unit, machine }) => ({ unit, machine, origin })),
  );
  for (const each of gone)
    if (kept.has(each.name)) results.set(each.name, { ...each, result: 'destroyed' });
}
