import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import type { Project, ProjectRevision } from '../model/project.ts';
import type { Unit } from '../model/unit.ts';
import { stronglyConnectedComponents } from '../runtime/strongly-connected.ts';
import type { DueUnit, DueUnits } from './due-units.ts';
import { lastCompleted } from './rollout-scope.ts';
import { unitProgress } from './unit-progress.ts';
import { traitsOf } from './unit-traits.ts';
import type { UnitTraits } from './unit-traits.ts';

export interface Rollout extends DueUnits {
  readonly project: Project;
  readonly revision: ProjectRevision;
  /** Units that this rollout has written, and that have not proven themselves yet. */
  readonly unproven: ReadonlySet<string>;
}

/**
 * Finds the due units that have to wait, because `After=` or `Before=` puts another changed unit of
 * the project first. As in systemd, an order that is a cycle is ignored.
 * @returns unit → the unit that it waits for
 */
export function heldUnits(
  snapshot: ClusterSnapshot,
  rollout: Rollout,
): ReadonlyMap<string, string> {
  const changing = new Map(rollout.due.filter(isChange).map((unit) => [unit.name, unit]));
  if (changing.size === 0) return new Map();
  const traits = traitsByName(snapshot, rollout);
  const earlier = earlierUnits(traits, changing);
  const held = new Map<string, string>();
  /** Unit → those that are written together with it. */
  const companions = new Map<string, string[]>();
  for (const [name, unit] of changing) {
    for (const other of earlier.get(name) ?? []) {
      const [own, first] = [traits.get(name), traits.get(other)];
      if (own === undefined || first === undefined) continue;
      const needsPlace =
        first.follows(name) && (unit.current?.desiredState ?? 'inactive') === 'inactive';
      const isTied = !first.isOneshot && (own.follows(other) || first.follows(name));
      if (changing.has(other) && (needsPlace || isTied)) {
        // Both are on one machine, whose systemd orders them.
        companions.set(other, [...(companions.get(other) ?? []), name]);
      } else if (!needsPlace && (changing.has(other) || isOpen(snapshot, rollout, other, first))) {
        held.set(name, other);
      }
    }
  }
  // The loop also visits the units that it adds.
  for (const name of held.keys()) {
    for (const companion of companions.get(name) ?? [])
      if (!held.has(companion)) held.set(companion, name);
  }
  return held;
}

function isChange({ current, hash, desiredState }: DueUnit): boolean {
  return current?.hash !== hash || current.desiredState !== desiredState;
}

/** Of all units that have changed since the last completed revision. */
function traitsByName(
  snapshot: ClusterSnapshot,
  { project, revision, due, unproven }: Rollout,
): Map<string, UnitTraits> {
  const lastDone = lastCompleted(project, revision);
  const listed = [...revision.units]
    .filter(([, { since }]) => since > lastDone)
    .map(([name, { hash }]) => ({ name, hash }));
  const written = [...unproven].flatMap((name) => snapshot.units.get(name) ?? []);
  const all: Pick<Unit, 'name' | 'hash'>[] = [...listed, ...written, ...due];
  return new Map(all.map((unit) => [unit.name, traitsOf(snapshot, unit)]));
}

/** For each changing unit, those that come before it. */
function earlierUnits(
  traits: ReadonlyMap<string, UnitTraits>,
  changing: ReadonlyMap<string, DueUnit>,
): ReadonlyMap<string, ReadonlySet<string>> {
  const earlier = new Map(
    [...changing.keys()].map((name) => [name, new Set(traits.get(name)?.after)]),
  );
  for (const [name, { before }] of traits)
    for (const later of before) earlier.get(later)?.add(name);
  for (const [name, others] of earlier) others.delete(name);
  for (const cycle of stronglyConnectedComponents(
    earlier.keys(),
    (name) => earlier.get(name) ?? [],
  )) {
    const members = new Set(cycle);
    for (const name of cycle) {
      earlier.set(
        name,
        new Set([...(earlier.get(name) ?? [])].filter((other) => !members.has(other))),
      );
    }
  }
  return earlier;
}

/** Whether a unit that needs no more writing has not got through its change. */
function isOpen(
  snapshot: ClusterSnapshot,
  { revision, blocked, unproven }: Rollout,
  name: string,
  traits: UnitTraits,
): boolean {
  if (blocked.has(name) || unproven.has(name)) return true;
  if (!traits.isOneshot || traits.isGlobal || revision.units.get(name)?.desiredState !== 'launched')
    return false;
  // A migration that was stopped by hand, or whose machine is absent, has not done its work.
  const unit = snapshot.units.get(name);
  return unit?.desiredState !== 'launched' || unitProgress(snapshot, unit).state !== 'done';
}
