import { ownerOf } from '../confinement/ownership.ts';
import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import type { Change, ChangeFailure } from '../model/change.ts';
import type { Unit } from '../model/unit.ts';
import { templateOf } from '../unit-file/unit-name.ts';

type Records = Pick<ClusterSnapshot, 'changes' | 'units'>;

/** Returns the rolling change of a unit or its template, or null if there is none. */
export function changeOf({ changes }: Pick<Records, 'changes'>, name: string): Change | null {
  return changes.size === 0 ? null : (changes.get(templateOf(name) ?? name) ?? null);
}

/**
 * Returns the stored failure that blocks the unit's rolling change, or null. It also blocks a later
 * request with the same failed file, unless that request is not rolling.
 */
export function holdingFailure(
  records: Pick<Records, 'changes'>,
  unit: Pick<Unit, 'name' | 'hash' | 'rolling'>,
): ChangeFailure | null {
  const change = unit.rolling === undefined ? null : changeOf(records, unit.name);
  return change && failureAmong(change.failures, unit);
}

/** Like `holdingFailure`, for failures that may not be stored yet. */
export function failureAmong(
  failures: Change['failures'],
  { hash, rolling }: Pick<Unit, 'hash' | 'rolling'>,
): ChangeFailure | null {
  if (rolling === undefined) return null;
  return failures.find(({ id }) => id === rolling.id) ?? failureOfFile({ failures }, hash);
}

/** Returns the failure recorded for this new file, or null. Failed restarts do not count. */
export function failureOfFile(
  { failures }: Pick<Change, 'failures'>,
  hash: string,
): ChangeFailure | null {
  return failures.find((each) => each.hash === hash && each.isRestart !== true) ?? null;
}

/**
 * Returns the hash of the unit's last good file, or null. A newly added instance borrows that of an
 * older instance with the same target file. In a confined project it does not, because that file
 * was neither checked for the new name nor counted in the quota.
 */
export function lastGoodFile(
  records: Records & Pick<ClusterSnapshot, 'limits'>,
  { name, hash }: Pick<Unit, 'name' | 'hash'>,
): string | null {
  const good = changeOf(records, name)?.good;
  if (good === undefined) return null;
  const own = good.get(name);
  if (own !== undefined) return own;
  if (ownerOf(name, records.limits.keys()) !== null) return null;
  for (const [other, file] of good) if (records.units.get(other)?.hash === hash) return file;
  return null;
}

/**
 * Whether the unit is part of an incomplete rolling change, which may still fail. The record alone
 * does not show this: it may remain for the failure of other instances that an undo left alone.
 */
export function isInOpenChange(records: Pick<Records, 'changes'>, unit: Unit): boolean {
  const isRolling = unit.rolling !== undefined && unit.desiredState === 'launched';
  const change = isRolling ? changeOf(records, unit.name) : null;
  if (change === null) return false;
  return change.failures.length === 0 || holdingFailure(records, unit) !== null;
}
