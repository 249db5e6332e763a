import { hasCurrentCounters, isHolder, parseUnitName, waitsForTurn } from '@muster/core';
import type { Assignment, Unit } from '@muster/core';
import type { Model } from '../model/model.ts';
import { isSchedulable } from '../hosts/host.ts';

/** One copy in a rolling change, with the record of its unit. */
export interface ChangeMember {
  readonly unit: Unit;
  readonly copy: Assignment;
}

/** The units and copies that belong to one `change/` record. */
export interface ChangeMembers {
  /** The units that have had a rolling change, sorted by name. */
  readonly units: readonly Unit[];
  /** The launched copies that wait for their turn. */
  readonly waiting: readonly ChangeMember[];
  /** The launched copies that have had their turn. */
  readonly updated: readonly ChangeMember[];
}

/** Returns the sorted names of a template's instances, or else the unit's own name. */
export function instancesOf({ instances }: Model, name: string): string[] {
  return parseUnitName(name).isTemplate ? [...(instances.get(name) ?? [])].sort() : [name];
}

/** Collects the members of the rolling change of the template or unit with this name. */
export function changeMembersOf(model: Model, name: string): ChangeMembers {
  const { snapshot } = model;
  const units = instancesOf(model, name)
    .flatMap((each) => snapshot.units.get(each) ?? [])
    .filter(({ rolling }) => rolling !== undefined);
  const waiting: ChangeMember[] = [];
  const updated: ChangeMember[] = [];
  for (const unit of units.filter(({ desiredState }) => desiredState === 'launched')) {
    const copies = [...(snapshot.assignments.get(unit.name)?.values() ?? [])].filter(isHolder);
    for (const copy of copies.sort((a, b) => (a.machine < b.machine ? -1 : 1)))
      (waitsForTurn(unit, copy) ? waiting : updated).push({ unit, copy });
  }
  return { units, waiting, updated };
}

/** Whether the assignment matches the unit's record, so that the copy's state is meaningful. */
export function isAssignmentCurrent({ unit, copy }: ChangeMember): boolean {
  return (
    copy.hash === unit.hash &&
    copy.desiredState === 'launched' &&
    copy.incarnation === unit.createRevision &&
    hasCurrentCounters(unit, copy)
  );
}

export function hasRunningAgent({ hosts }: Pick<Model, 'hosts'>, machine: string): boolean {
  return isSchedulable(hosts.get(machine));
}
