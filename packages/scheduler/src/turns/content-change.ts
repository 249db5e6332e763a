import type { Assignment } from '@muster/core';
import { conflictOn } from '../constraints/conflicts.ts';
import type { Host } from '../hosts/host.ts';
import { findPortConflict } from '../hosts/host-resources.ts';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import type { Model } from '../model/model.ts';
import { unfitReason } from '../placement/evict.ts';
import { shortageAfterGrowth } from '../placement/resized.ts';
import { groupRejectionReason } from '../selection/group-filter.ts';
import { renewedGroupOf } from '../moves/departure.ts';
import { textNeedsRestart } from '../model/rolling-units.ts';

/** A musterd with a lower `recordVersion` restarts a unit for every change of its file. */
const comparesFilesSince = 2;

/** New content → hash of an old file → whether that change needs a restart. Each plan asks again. */
const compared = new WeakMap<UnitSpec, Map<string, boolean>>();

/** Whether the agent restarts this copy when it gets its turn. */
export function restartsCopy({ snapshot }: Model, next: UnitSpec, copy: Assignment): boolean {
  const { units, machines, files } = snapshot;
  if (copy.restarts < (units.get(next.name)?.restarts ?? 0)) return true;
  if ((machines.get(copy.machine)?.recordVersion ?? 0) < comparesFilesSince) return true;
  const [before, after] = [files.get(copy.hash), files.get(next.hash)];
  if (before === undefined || after === undefined) return true;
  const known = compared.get(next) ?? new Map<string, boolean>();
  const answer = known.get(copy.hash) ?? textNeedsRestart(before, after);
  compared.set(next, known.set(copy.hash, answer));
  return answer;
}

/**
 * Whether the unit has to get its new content on another machine. If it only needs more than its
 * machine has left, and no other has enough, it stays, as it does in a change that is not rolling.
 */
export function needsOtherMachine(model: Model, next: UnitSpec, host: Host): boolean {
  if (unfitReason(model, next, host) !== null) return true;
  const before = host.placed.get(next.name)?.requirements.resources ?? null;
  if (shortageAfterGrowth({ unit: next, host, before }, new Set()) === null) return false;
  const group = renewedGroupOf(model, next, host);
  return model.schedulable.some((other) => {
    return other !== host && groupRejectionReason({ model }, group, other) === null;
  });
}

/**
 * Whether a later plan may evict a unit once this one has its new content here: a younger neighbour
 * that it does not tolerate any more, or the unit itself, because it follows another one now.
 */
export function mayCauseEviction(next: UnitSpec, host: Host): boolean {
  const before = host.placed.get(next.name)?.requirements;
  const added = (option: 'conflicts' | 'replaces' | 'machineOf'): string[] => {
    return next.requirements[option].filter((word) => before?.[option].includes(word) !== true);
  };
  return (
    added('replaces').length > 0 ||
    added('machineOf').some((peer) => !host.placed.has(peer)) ||
    (added('conflicts').length > 0 && conflictOn(next, host) !== null) ||
    (changesResources(next, host) && findPortConflict(host.hostResources, next, {}) !== null)
  );
}

/** Whether the unit itself is stopped for its new content, and not only a neighbour. */
export function interruptsItself(model: Model, next: UnitSpec, host: Host): boolean {
  const copy = model.snapshot.assignments.get(next.name)?.get(host.id);
  if (copy !== undefined && restartsCopy(model, next, copy)) return true;
  return model.affinity.peersOf(next).some((peer) => !host.placed.has(peer));
}

/** Whether the new content reserves other resources or ports than the present one. */
export function changesResources(next: UnitSpec, host: Host): boolean {
  return next.resourceKey !== null && next.resourceKey !== host.placed.get(next.name)?.resourceKey;
}
