import type { Assignment } from '../model/assignment.ts';
import type { RollingUpdate, ChangeFailure } from '../model/rolling-update.ts';
import type { Unit } from '../model/unit.ts';
import { shortList } from '../text/first-few.ts';
import { findBlockingFailure } from './failed-change.ts';

export function describeChangeFailure({ unit, machine, reason }: ChangeFailure): string {
  return `${unit} failed on ${machine}: ${reason}`;
}

/** Describes the copies that were rolled back after a failure. Null if there are none. */
export function describeRollback(copies: ChangeFailure['rolledBack']): string | null {
  const units = [...new Set(copies.map(({ unit }) => unit))];
  return units.length === 0 ? null : `rolled back to the last working version: ${shortList(units)}`;
}

/**
 * Explains which file a copy runs while its rolling update is halted by a failure, else null.
 * @param change - the record of the unit's template, or of the unit itself
 */
export function describeHaltedChange(
  change: RollingUpdate | null,
  unit: Unit,
  { hash }: Pick<Assignment, 'hash'>,
): string | null {
  const failure = change && findBlockingFailure(change.failures, unit);
  if (change === null || failure === null) return null;
  const why = describeChangeFailure(failure);
  if (hash === unit.hash) {
    return failure.isRestart === true
      ? `its rolling restart has failed: ${why}`
      : `it has the new file, whose rolling change has failed: ${why}`;
  }
  const which = [...change.lastHealthy.values()].includes(hash)
    ? 'its last working version'
    : 'an earlier file';
  return `it runs ${which}, ${hash.slice(0, 7)}, because the new one has failed: ${why}`;
}
