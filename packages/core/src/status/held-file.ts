import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import type { Assignment } from '../model/assignment.ts';
import type { ChangeFailure } from '../model/change.ts';
import type { Unit as StoredUnit } from '../model/unit.ts';
import { storedFacts } from '../unit-facts/unit-facts.ts';
import { changeOf, holdingFailure, lastGoodFile } from './failed-change.ts';

/** Only these fields are used, because the API also passes units that are not stored yet. */
type Unit = Pick<StoredUnit, 'name' | 'hash' | 'rolling' | 'desiredState'>;

/** Returns the stored failure that keeps the unit's new file from further copies, or null. */
export function failureOfNewFile(snapshot: ClusterSnapshot, unit: Unit): ChangeFailure | null {
  const failure = holdingFailure(snapshot, unit);
  return failure?.isRestart === true ? null : failure;
}

/**
 * Chooses the file with which a copy starts while its rolling change is halted by a failure.
 * @param had - the file with which the instance may have run, or null if it has never run
 */
function fileForStart(snapshot: ClusterSnapshot, unit: Unit, had: string | null): string {
  const { replacement } = storedFacts(snapshot, unit.name, had ?? unit.hash).requirements;
  if (had !== null && replacement.goesBack === 'never') return had;
  return goodFileOf(snapshot, unit) ?? had ?? unit.hash;
}

/** Like `lastGoodFile`, but also null if the text is gone, as when an older leader deleted it. */
export function goodFileOf(snapshot: ClusterSnapshot, unit: Unit): string | null {
  const good = lastGoodFile(snapshot, unit);
  return good !== null && snapshot.files.has(good) ? good : null;
}

/**
 * Chooses the unit file for a copy while its rolling change is halted by a failure.
 * @param stored - the copy's assignment, or undefined if the unit is new on the machine
 * @param present - the file that the unit has on other machines
 * @param isRestarted - whether a user has asked to start or restart the copy
 */
export function heldFile(
  snapshot: ClusterSnapshot,
  { unit, failure }: { readonly unit: Unit; readonly failure: ChangeFailure },
  copy: {
    readonly stored: Assignment | undefined;
    readonly present: string;
    readonly isRestarted: boolean;
  },
): string {
  const { stored, present, isRestarted } = copy;
  const { isGlobal } = storedFacts(snapshot, unit.name, present);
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
  if (failure.rolledBack.some(isThis)) return goodFileOf(snapshot, unit) ?? stored.hash;
  // A unit that was stopped before the failure has got the new file, but has never run it.
  const isUntried = isLaunchedAnew && !isThis(failure);
  return isUntried ? fileForStart(snapshot, unit, stored.hash) : stored.hash;
}

/** Chooses the file for an unplaced unit while its rolling change is halted by a failure. */
export function fileWithoutCopy(snapshot: ClusterSnapshot, unit: Unit): string {
  const { name, hash } = unit;
  const change = changeOf(snapshot, name);
  const mayHaveRun =
    snapshot.homes.has(name) ||
    change?.good.has(name) === true ||
    change?.failures.some((failure) => failure.unit === name) === true;
  const had = snapshot.placements.get(name)?.hash ?? (mayHaveRun ? hash : null);
  return fileForStart(snapshot, unit, had);
}
