import { takesTurns } from '../model/rolling-update.ts';
import { confinedProjectOf } from '../confinement/ownership.ts';
import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import type { Assignment } from '../model/assignment.ts';
import type { RollingUpdate, ChangeFailure } from '../model/rolling-update.ts';
import type { Unit } from '../model/unit.ts';
import { unitFactsIn } from '../unit-facts/unit-facts.ts';
import { templateOrName } from '../unit-file/unit-name.ts';

type Records = Pick<ClusterSnapshot, 'changes' | 'units'>;

/** Returns the rolling update of a unit or its template, or null if there is none. */
export function rollingUpdateOf(
  { changes }: Pick<Records, 'changes'>,
  name: string,
): RollingUpdate | null {
  return changes.size === 0 ? null : (changes.get(templateOrName(name)) ?? null);
}

/**
 * Returns the stored failure that blocks the unit's rolling update, or null. It also blocks a later
 * request with the same failed file, unless that request is not rolling.
 */
export function blockingFailure(
  records: Pick<Records, 'changes'>,
  unit: Pick<Unit, 'name' | 'hash' | 'rolling'>,
): ChangeFailure | null {
  const change = unit.rolling === undefined ? null : rollingUpdateOf(records, unit.name);
  return change && findBlockingFailure(change.failures, unit);
}

/** Like `blockingFailure`, for failures that may not be stored yet. */
export function findBlockingFailure(
  failures: RollingUpdate['failures'],
  { hash, rolling }: Pick<Unit, 'hash' | 'rolling'>,
): ChangeFailure | null {
  if (rolling === undefined) return null;
  return failures.find(({ id }) => id === rolling.id) ?? changeFailureOfFile({ failures }, hash);
}

/** Returns the failure recorded for this new file, or null. Failed restarts do not count. */
export function changeFailureOfFile(
  { failures }: Pick<RollingUpdate, 'failures'>,
  hash: string,
): ChangeFailure | null {
  return failures.find((each) => each.hash === hash && each.isRestart !== true) ?? null;
}

/**
 * Returns the hash of the unit's last healthy version, or null. A newly added instance borrows that
 * of an older instance with the same target file. In a confined project it does not, because that
 * file was neither checked for the new name nor counted in the quota.
 */
export function lastHealthyVersion(
  records: Records & Pick<ClusterSnapshot, 'limits'>,
  { name, hash }: Pick<Unit, 'name' | 'hash'>,
): string | null {
  const lastHealthy = rollingUpdateOf(records, name)?.lastHealthy;
  if (lastHealthy === undefined) return null;
  const own = lastHealthy.get(name);
  if (own !== undefined) return own;
  if (confinedProjectOf(name, records.units, records.limits.keys()) !== null) return null;
  for (const [other, file] of lastHealthy) if (records.units.get(other)?.hash === hash) return file;
  return null;
}

/**
 * Whether the unit is part of an incomplete rolling update, which may still fail. The record alone
 * does not show this: it may remain for the failure of other instances that an undo left alone.
 */
export function isInUnfinishedChange(records: Pick<Records, 'changes'>, unit: Unit): boolean {
  const change = takesTurns(unit) ? rollingUpdateOf(records, unit.name) : null;
  if (change === null) return false;
  return change.failures.length === 0 || blockingFailure(records, unit) !== null;
}

/** Only these fields are used, because the API also passes units that are not stored yet. */
type DesiredUnit = Pick<Unit, 'name' | 'hash' | 'rolling' | 'desiredState'>;

/** Returns the stored failure that keeps the unit's new file from further copies, or null. */
export function failureBlockingNewFile(
  snapshot: ClusterSnapshot,
  unit: DesiredUnit,
): ChangeFailure | null {
  const failure = blockingFailure(snapshot, unit);
  return failure?.isRestart === true ? null : failure;
}

/**
 * Chooses the file with which a copy starts while its rolling update is halted by a failure.
 * @param had - the file with which the instance may have run, or null if it has never run
 */
function fileForStart(snapshot: ClusterSnapshot, unit: DesiredUnit, had: string | null): string {
  const { replacement } = unitFactsIn(snapshot, unit.name, had ?? unit.hash).requirements;
  if (had !== null && replacement.goesBack === 'never') return had;
  return availableLastHealthyVersion(snapshot, unit) ?? had ?? unit.hash;
}

/** Like `lastHealthyVersion`, but also null if the text of that version is no longer stored. */
export function availableLastHealthyVersion(
  snapshot: ClusterSnapshot,
  unit: DesiredUnit,
): string | null {
  const lastHealthy = lastHealthyVersion(snapshot, unit);
  return lastHealthy !== null && snapshot.files.has(lastHealthy) ? lastHealthy : null;
}

/**
 * Chooses the unit file for a copy while its rolling update is halted by a failure.
 * @param stored - the copy's assignment, or undefined if the unit is new on the machine
 * @param present - the file that the unit has on other machines
 * @param isRestarted - whether a user has asked to start or restart the copy
 */
export function fileDuringHaltedChange(
  snapshot: ClusterSnapshot,
  { unit, failure }: { readonly unit: DesiredUnit; readonly failure: ChangeFailure },
  copy: {
    readonly stored: Assignment | undefined;
    readonly present: string;
    readonly isRestarted: boolean;
  },
): string {
  const { stored, present, isRestarted } = copy;
  const { isGlobal } = unitFactsIn(snapshot, unit.name, present);
  if (stored === undefined || stored.role === 'successor' || stored.isLeaving === true)
    return fileForStart(snapshot, unit, isGlobal ? null : present);
  const isLaunchedAnew =
    stored.desiredState === 'loaded' &&
    stored.isPaused !== true &&
    unit.desiredState === 'launched';
  if (stored.hash !== unit.hash)
    return isLaunchedAnew || isRestarted ? fileForStart(snapshot, unit, stored.hash) : stored.hash;
  const isThis = (other: { unit: string; machine: string }): boolean =>
    other.unit === unit.name && (!isGlobal || other.machine === stored.machine);
  if (failure.rolledBack.some(isThis))
    return availableLastHealthyVersion(snapshot, unit) ?? stored.hash;
  // A unit that was stopped before the failure has got the new file, but has never run it.
  const isUntried = isLaunchedAnew && !isThis(failure);
  return isUntried ? fileForStart(snapshot, unit, stored.hash) : stored.hash;
}

/** Chooses the file for an unplaced unit while its rolling update is halted by a failure. */
export function haltedChangeFileToPlace(snapshot: ClusterSnapshot, unit: DesiredUnit): string {
  const { name, hash } = unit;
  const change = rollingUpdateOf(snapshot, name);
  const mayHaveRun =
    snapshot.pins.has(name) ||
    change?.lastHealthy.has(name) === true ||
    change?.failures.some((failure) => failure.unit === name) === true;
  const had = snapshot.placements.get(name)?.hash ?? (mayHaveRun ? hash : null);
  return fileForStart(snapshot, unit, had);
}

/** Whether one of the failures lists this copy for a rollback from its current file. */
export function isMarkedForRollback(
  failures: readonly ChangeFailure[],
  copy: Pick<Assignment, 'unit' | 'machine' | 'hash'>,
): boolean {
  return failures.some(
    ({ hash, rolledBack }) =>
      hash === copy.hash &&
      rolledBack.some(({ unit, machine }) => unit === copy.unit && machine === copy.machine),
  );
}
