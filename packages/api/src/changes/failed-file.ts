import {
  changeOf,
  failureOfFile,
  failureOfNewFile,
  fileWithoutCopy,
  heldFile,
  holdingFailure,
  isHolder,
  knowsFeature,
  storedFacts,
} from '@muster/core';
import type { Assignment, ChangeFailure, ClusterSnapshot, Unit, UnitRegistry } from '@muster/core';

type Wanted = Pick<Unit, 'name' | 'hash' | 'rolling'>;

/**
 * Returns the stored failure that keeps the unit's file from its copies; null: none does. Unlike
 * `holdingFailure` it also answers for a unit without `rolling`, and ignores a failed restart.
 */
export function fileFailure(
  records: Pick<ClusterSnapshot, 'changes'>,
  unit: Wanted,
): ChangeFailure | null {
  const own = holdingFailure(records, unit);
  if (own !== null && own.isRestart !== true) return own;
  const change = changeOf(records, unit.name);
  return change && failureOfFile(change, unit.hash);
}

/**
 * Says whether the leader runs a unit of a failed change with another file than the failed one.
 * @param snapshot - from before the request
 */
export function getsGoodFile(
  snapshot: ClusterSnapshot,
  unit: Wanted & Pick<Unit, 'desiredState'>,
  failure: ChangeFailure,
): boolean {
  const files = holdersOf(snapshot, unit.name).map((stored) =>
    heldFile(snapshot, { unit, failure }, { stored, present: stored.hash, isRestarted: true }),
  );
  if (files.length === 0) return fileWithoutCopy(snapshot, unit) !== unit.hash;
  return files.some((hash) => hash !== unit.hash);
}

/** Names those of the units that have a failed file, and get their last good one if they move. */
export function goodAfterMove(
  snapshot: ClusterSnapshot,
  names: Iterable<string>,
): { readonly getGoodFile?: readonly string[] } {
  const changes = (name: string): boolean => {
    const unit = snapshot.units.get(name);
    const failure = unit && failureOfNewFile(snapshot, unit);
    if (unit === undefined || failure == null) return false;
    if (holdersOf(snapshot, name)[0]?.hash !== unit.hash) return false;
    const copy = { stored: undefined, present: unit.hash, isRestarted: false };
    const { isGlobal } = storedFacts(snapshot, name, unit.hash);
    return !isGlobal && heldFile(snapshot, { unit, failure }, copy) !== unit.hash;
  };
  if (snapshot.changes.size === 0 || !areChangesHeeded(snapshot)) return {};
  const getGoodFile = [...names].filter(changes).sort();
  return getGoodFile.length === 0 ? {} : { getGoodFile };
}

export function holdersOf({ assignments }: ClusterSnapshot, name: string): Assignment[] {
  return [...(assignments.get(name)?.values() ?? [])].filter(isHolder);
}

/** An older leader neither obeys the records of rolling changes nor keeps them up to date. */
export function areChangesHeeded({ leader }: Pick<ClusterSnapshot, 'leader'>): boolean {
  return leader === null || knowsFeature(leader, 'checks');
}

/**
 * Reads the records that a request for these units has to obey. With an older leader there are none:
 * it would never carry out the restart or stop of a copy that is to keep its file.
 */
export async function heededChanges(
  registry: UnitRegistry,
  units: readonly string[],
): Promise<ClusterSnapshot['changes']> {
  const changes = await registry.changes(units);
  if (![...changes.values()].some(({ failures }) => failures.length > 0)) return changes;
  return areChangesHeeded((await registry.cluster()).snapshot()) ? changes : new Map();
}
