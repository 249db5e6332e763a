import { templateOf } from '@muster/core';
import type { Assignment, ClusterSnapshot, RestartWay } from '@muster/core';
import { addUnit, removeUnit } from '../hosts/host.ts';
import { holderOf, isRunning } from '../hosts/unit-status.ts';
import type { Model } from '../model/model.ts';
import { fileChangeNeedsRestart } from '../model/rolling-units.ts';
import { affinityGroupOf, findMoveTarget } from '../moves/decide-move.ts';
import { moveOrderFor } from '../moves/move-group.ts';
import { chooseRestartStrategy } from '../turns/only-instance.ts';

/**
 * Simulates the moves by which units get their new file without downtime.
 * @param model - a cluster in which they were updated in place; it is mutated
 * @param before - the cluster with their old files
 * @returns `moved` is the snapshot after the moves, or null if there are none
 */
export function simulateRollingMoves(
  model: Model,
  before: ClusterSnapshot,
  names: readonly string[],
): { readonly moved: ClusterSnapshot | null; readonly ways: ReadonlyMap<string, RestartWay> } {
  const ways = new Map<string, RestartWay>();
  const moved = new Map<string, ReadonlyMap<string, Assignment>>();
  for (const name of names.toSorted()) {
    const unit = model.specs.get(name);
    const copy = holderOf(before, name);
    const from = copy && model.hosts.get(copy.machine);
    if (unit === undefined || copy === undefined || from?.placed.has(name) !== true) continue;
    const { isGlobal, availability } = unit.requirements;
    if (!isRestarted(model, copy)) continue;
    const way = hasSibling(model, name)
      ? null
      : chooseRestartStrategy(model, unit, from, copy.hash);
    if (way !== null) ways.set(name, { order: way.order, reason: way.reason });
    const hasToMove = availability.maxUnavailable.amount === 0 || way?.order === 'successor-first';
    if (isGlobal || !hasToMove || !isRunning({ snapshot: before }, name, from.id)) continue;
    const group = affinityGroupOf(model, unit, from);
    if (moveOrderFor(group) !== 'successor-first') continue;
    for (const each of group) removeUnit(from, each.name);
    const to = findMoveTarget(model, group, { from, isTarget: () => true });
    for (const each of group) {
      addUnit(to ?? from, each);
      const stored = model.snapshot.assignments.get(each.name)?.get(from.id);
      if (to === null || stored === undefined) continue;
      const reason = 'it gets its new content there';
      moved.set(each.name, new Map([[to.id, { ...stored, machine: to.id, reason }]]));
    }
  }
  if (moved.size === 0) return { moved: null, ways };
  const { snapshot } = model;
  const states = new Map([...snapshot.states].filter(([name]) => !moved.has(name)));
  const assignments = new Map([...snapshot.assignments, ...moved]);
  return { moved: { ...snapshot, states, assignments }, ways };
}

/** Whether another instance is assigned. If it is down, it is updated first, and then serves. */
function hasSibling({ instances, snapshot }: Model, name: string): boolean {
  for (const other of instances.get(templateOf(name) ?? '') ?? []) {
    const isLaunched = snapshot.units.get(other)?.desiredState === 'launched';
    if (other !== name && isLaunched && snapshot.assignments.has(other)) return true;
  }
  return false;
}

function isRestarted({ snapshot: { units, files } }: Model, copy: Assignment): boolean {
  const unit = units.get(copy.unit);
  if (unit?.desiredState !== 'launched' || copy.desiredState !== 'launched') return false;
  return fileChangeNeedsRestart(files.get(copy.hash) ?? '', files.get(unit.hash) ?? '');
}
