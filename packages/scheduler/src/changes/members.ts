import {
  blockingFailure,
  currentProjectRevision,
  hasCurrentCounters,
  isDroppedByRevision,
  isHolder,
  parseUnitName,
  templateOrName,
  waitsForTurn,
} from '@muster/core';
import type { Assignment, ClusterSnapshot, RemovalPolicy, Unit } from '@muster/core';
import type { Model } from '../model/model.ts';
import { needsSurgeCopy } from '../model/rolling-units.ts';
import { isSchedulable } from '../hosts/host.ts';
import { holderOf } from '../hosts/unit-status.ts';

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
    .filter((unit) => unit.rolling !== undefined && !hasLeftBlueGreenUpdate(model, unit));
  const waiting: ChangeMember[] = [];
  const updated: ChangeMember[] = [];
  for (const unit of units.filter(({ desiredState }) => desiredState === 'launched')) {
    const copies = [...(snapshot.assignments.get(unit.name)?.values() ?? [])].filter(isHolder);
    for (const copy of copies.sort((a, b) => (a.machine < b.machine ? -1 : 1)))
      (waitsForTurn(unit, copy) ? waiting : updated).push({ unit, copy });
  }
  return { units, waiting, updated };
}

/**
 * Whether a newer revision prunes an instance that waits for a version that no remaining instance
 * gets. Its surge copy would never get requests, and the rollout prunes only after the update, so
 * neither would end. An instance that a failure holds back stays, so that the failure is kept.
 */
export function hasLeftBlueGreenUpdate(model: Model, unit: Unit): boolean {
  const { snapshot } = model;
  const stays = (each: Unit): boolean => removalOf(snapshot, each) === 'never';
  if (stays(unit) || blockingFailure(snapshot, unit) !== null) return false;
  const copy = holderOf(snapshot, unit.name);
  if (copy === undefined || !needsSurgeCopy(model, copy)) return false;
  return !instancesOf(model, templateOrName(unit.name))
    .flatMap((name) => snapshot.units.get(name) ?? [])
    .some((each) => each.hash === unit.hash && each.desiredState === 'launched' && stays(each));
}

/** Returns when the current revision of the unit's project prunes it. */
export function removalOf(snapshot: ClusterSnapshot, unit: Unit): RemovalPolicy {
  const project = snapshot.projects.get(unit.project?.name ?? '');
  const revision = project && currentProjectRevision(snapshot, project);
  if (revision == null || !isDroppedByRevision(revision, unit)) return 'never';
  return revision.dropped.get(unit.name) ?? 'never';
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
