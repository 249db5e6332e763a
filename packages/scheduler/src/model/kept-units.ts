import { isDeepStrictEqual } from 'node:util';
import { revisionRequestedAt } from '@muster/core/acceptance/pending-undos';
import { lastLaunchedKeptCopy } from '@muster/core/acceptance/preview';
import { holderAssignmentsOf } from '@muster/core/interfaces/cluster-view';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Assignment } from '@muster/core/model/assignment';
import type { KeptCopy } from '@muster/core/recovery/kept';
import { isKeptCopyReleased, keptCopyDifference } from '@muster/core/status/kept-copies';

/**
 * Returns why plans leave a unit untouched: since a restore, a machine runs it differently from the
 * cluster's record. Null otherwise, and also if another present machine holds the unit.
 */
export function keptSinceRestoreReason(snapshot: ClusterSnapshot, name: string): string | null {
  const copy = lastLaunchedKeptCopy(snapshot, name);
  if (copy === null || keptCopyDifference(snapshot, copy) === null) return null;
  if (isKeptCopyOverruled(snapshot, copy) || holderOnOtherMachine(snapshot, copy) !== undefined)
    return null;
  return `it is unmanaged on ${copy.machine} since a restore, until it is changed or \`musterctl accept --replace\` releases it`;
}

/** Whether a user has changed or released the unit since the restore, so that its record wins. */
export function isKeptCopyOverruled(snapshot: ClusterSnapshot, copy: KeptCopy): boolean {
  if (isKeptCopyReleased(snapshot, copy)) return true;
  const unit = snapshot.units.get(copy.unit);
  // The end of the hold withdrew the assignments of units destroyed before the backup.
  if (unit === undefined) return snapshot.assignments.get(copy.unit)?.has(copy.machine) === true;
  const { acceptedAt } = copy.kept;
  if (unit.modRevision <= acceptedAt) return false;
  // A rollout that resumes from the backup also writes units, but that is no user's decision.
  const { name = '', revision: number = 0 } = unit.project ?? {};
  const revision = snapshot.projectRevisions.get(name)?.get(number);
  const isOfRollout = revision !== undefined && isDeepStrictEqual(revision.origin, unit.origin);
  return !isOfRollout || revisionRequestedAt(snapshot, revision) > acceptedAt;
}

/** Returns the unit's holder assignment on a present machine other than that of the kept copy. */
export function holderOnOtherMachine(
  snapshot: ClusterSnapshot,
  { unit, machine }: KeptCopy,
): Assignment | undefined {
  const holders = holderAssignmentsOf(snapshot, unit);
  return holders.find((each) => each.machine !== machine && snapshot.machines.has(each.machine));
}
