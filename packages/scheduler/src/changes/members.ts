import { hasCountersOf, isHolder, parseUnitName, waitsForTurn } from '@muster/core';
import type { Assignment, Unit } from '@muster/core';
import type { Model } from '../model/model.ts';

/** A copy with the record of its unit. */
export interface Member {
  readonly unit: Unit;
  readonly copy: Assignment;
}

/** The units of one `change/` record, as far as rolling changes have concerned them. */
export interface Members {
  /** Sorted by name. */
  readonly units: readonly Unit[];
  /** The launched copies that wait for their turn. */
  readonly waiting: readonly Member[];
  /** The other launched copies. */
  readonly updated: readonly Member[];
}

/** @param name - of a template or a unit */
export function membersOf({ snapshot, instances }: Model, name: string): Members {
  const names = parseUnitName(name).isTemplate ? [...(instances.get(name) ?? [])].sort() : [name];
  const units = names
    .flatMap((each) => snapshot.units.get(each) ?? [])
    .filter(({ rolling }) => rolling !== undefined);
  const waiting: Member[] = [];
  const updated: Member[] = [];
  for (const unit of units.filter(({ desiredState }) => desiredState === 'launched')) {
    const copies = [...(snapshot.assignments.get(unit.name)?.values() ?? [])].filter(isHolder);
    for (const copy of copies.sort((a, b) => (a.machine < b.machine ? -1 : 1)))
      (waitsForTurn(unit, copy) ? waiting : updated).push({ unit, copy });
  }
  return { units, waiting, updated };
}

/** Whether the assignment says what the unit's record does, so that its state can be judged. */
export function isCurrent({ unit, copy }: Member): boolean {
  return (
    copy.hash === unit.hash &&
    copy.desiredState === 'launched' &&
    copy.incarnation === unit.createRevision &&
    hasCountersOf(unit, copy)
  );
}

export function hasAgent({ hosts }: Pick<Model, 'hosts'>, machine: string): boolean {
  return (hosts.get(machine)?.rank ?? -1) >= 0;
}
