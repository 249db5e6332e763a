import { isHolder } from '@muster/core';
import type { Assignment, ClusterSnapshot } from '@muster/core';
import { addUnit, removeUnit } from '../hosts/host.ts';
import { isRunning } from '../hosts/unit-status.ts';
import type { Model } from '../model/model.ts';
import { textNeedsRestart } from '../model/rolling-units.ts';
import { findTarget, groupOf } from '../moves/departure.ts';
import { orderFor } from '../moves/move-group.ts';

/**
 * Carries out the moves by which units with `MaxUnavailable=0` get their new file.
 * @param model - of a cluster in which they have got it in place; it is changed
 * @param before - the cluster with their old files
 * @returns the snapshot after the moves. null: there are none.
 */
export function rollingMoves(
  model: Model,
  before: ClusterSnapshot,
  names: readonly string[],
): ClusterSnapshot | null {
  const moved = new Map<string, ReadonlyMap<string, Assignment>>();
  for (const name of names.toSorted()) {
    const unit = model.specs.get(name);
    const copy = [...(before.assignments.get(name)?.values() ?? [])].find(isHolder);
    const from = copy && model.hosts.get(copy.machine);
    if (unit === undefined || copy === undefined || from?.placed.has(name) !== true) continue;
    const { isGlobal, availability } = unit.requirements;
    if (isGlobal || availability.maxUnavailable.amount > 0) continue;
    if (!isRunning({ snapshot: before }, name, from.id) || !isRestarted(model, copy)) continue;
    const group = groupOf(model, unit, from);
    if (orderFor(group) !== 'successor-first') continue;
    for (const each of group) removeUnit(from, each.name);
    const to = findTarget(model, group, { from, isTarget: () => true });
    for (const each of group) {
      addUnit(to ?? from, each);
      const stored = model.snapshot.assignments.get(each.name)?.get(from.id);
      if (to === null || stored === undefined) continue;
      const reason = 'it gets its new content there';
      moved.set(each.name, new Map([[to.id, { ...stored, machine: to.id, reason }]]));
    }
  }
  if (moved.size === 0) return null;
  const { snapshot } = model;
  const states = new Map([...snapshot.states].filter(([name]) => !moved.has(name)));
  return { ...snapshot, states, assignments: new Map([...snapshot.assignments, ...moved]) };
}

function isRestarted({ snapshot: { units, files } }: Model, copy: Assignment): boolean {
  const unit = units.get(copy.unit);
  if (unit?.desiredState !== 'launched' || copy.desiredState !== 'launched') return false;
  return textNeedsRestart(files.get(copy.hash) ?? '', files.get(unit.hash) ?? '');
}
