import {
  failureOfNewFile,
  fileWithoutCopy,
  holdingFailure,
  isHolder,
  needsRestart,
  parseIfValid,
  waitsForTurn,
} from '@muster/core';
import type { Assignment, ClusterSnapshot, Unit } from '@muster/core';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import type { Model } from './model.ts';
import { readUnitSpec } from './read-unit-spec.ts';

/**
 * The unit with the file that its copies have at present. During a rolling change this is the old
 * file as long as any of them waits for its turn.
 */
export function presentContent(unit: Unit, records: ClusterSnapshot): Unit {
  if (unit.rolling === undefined) return unit;
  const copies = copiesOf(unit, records);
  if (copies.length === 0 && failureOfNewFile(records, unit) !== null)
    return { ...unit, hash: fileWithoutCopy(records, unit) };
  const old =
    copies.length === 0
      ? records.placements.get(unit.name)?.hash
      : copies.map(({ hash }) => hash).find((hash) => hash !== unit.hash);
  return old === undefined ? unit : { ...unit, hash: old };
}

/**
 * A new `Sticky=yes` holds before the unit has its turn. Otherwise a failover or a drain would start
 * it empty with its old file, and that machine would become its home.
 */
export function withStickyOf(next: UnitSpec | undefined, present: UnitSpec): UnitSpec {
  const { isSticky, isGlobal } = present.requirements;
  if (next?.requirements.isSticky !== true || isSticky || isGlobal) return present;
  return { ...present, requirements: { ...present.requirements, isSticky: true } };
}

/** Whether the unit, or one of its copies, waits for its turn in a rolling change. */
export function isAnyWaiting(unit: Unit, records: ClusterSnapshot): boolean {
  if (unit.rolling === undefined || unit.desiredState !== 'launched') return false;
  const copies = copiesOf(unit, records);
  if (copies.length === 0) return presentContent(unit, records).hash !== unit.hash;
  return copies.some((assignment) => waitsForTurn(unit, assignment));
}

/**
 * The assignments that tell which file the unit has: those of present machines that run it, or else
 * any others.
 */
function copiesOf(
  { name }: Unit,
  { assignments, machines }: ClusterSnapshot,
): readonly Assignment[] {
  const stored = [...(assignments.get(name)?.values() ?? [])].filter(
    ({ role }) => role !== 'successor',
  );
  const holders = stored.filter(isHolder);
  const present = holders.filter(({ machine }) => machines.has(machine));
  return [present, holders, stored].find((each) => each.length > 0) ?? [];
}

/**
 * The unit with the new content that a rolling move gives it; undefined: it keeps the present one. So
 * it does if its change has failed, or if a newer revision is about to change it again.
 */
export function renewalOf(
  { snapshot, pending }: Pick<Model, 'snapshot' | 'pending'>,
  name: string,
): UnitSpec | undefined {
  const [next, unit] = [pending.get(name), snapshot.units.get(name)];
  if (next === undefined || unit === undefined) return undefined;
  const isSuperseded = [...snapshot.projects.values()].some((p) => p.unwritten.includes(name));
  return isSuperseded || holdingFailure(snapshot, unit) !== null ? undefined : next;
}

/** The unit with the file that this machine has, which may be an older one. */
export function specOn(
  { snapshot, specs, pending }: Pick<Model, 'snapshot' | 'specs' | 'pending'>,
  name: string,
  machine: string,
): UnitSpec | undefined {
  const unit = snapshot.units.get(name);
  const spec = specs.get(name);
  const hash = snapshot.assignments.get(name)?.get(machine)?.hash;
  if (unit === undefined || hash === undefined || hash === spec?.hash) return spec;
  if (pending.get(name)?.hash === hash) return pending.get(name);
  const read = readUnitSpec({ ...unit, hash }, snapshot, new Map());
  return typeof read === 'string' ? undefined : read;
}

export function textNeedsRestart(before: string, after: string): boolean {
  const [older, newer] = [parseIfValid(before), parseIfValid(after)];
  return older === null || newer === null || needsRestart(older, newer);
}
