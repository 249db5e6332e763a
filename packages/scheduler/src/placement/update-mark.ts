import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Assignment } from '@muster/core/model/assignment';
import { isUpgraded } from '@muster/core/model/releases';
import type { Unit } from '@muster/core/model/unit';
import { currentProjectRevision } from '@muster/core/projects/pending-writes';
import { templateOrName } from '@muster/core/unit-file/unit-name';

type Next = Omit<Assignment, 'modRevision'>;

/** Sets `Assignment.isUpdate`. A later assignment with the same file keeps it. */
export function withUpdateMark(snapshot: ClusterSnapshot, next: Next): Next {
  const stored = snapshot.assignments.get(next.unit)?.get(next.machine);
  const unit = snapshot.units.get(next.unit);
  if (stored === undefined || unit?.hash !== next.hash || !isUpgraded(snapshot)) return next;
  const isNew = stored.hash !== next.hash && stored.role === 'holder';
  const isUpdate = isNew ? !isRollback(snapshot, unit) : stored.isUpdate;
  return isUpdate === true ? { ...next, isUpdate } : next;
}

function isRollback(snapshot: ClusterSnapshot, { name, hash, project: owner }: Unit): boolean {
  if (snapshot.changes.get(templateOrName(name))?.lastHealthy.get(name) === hash) return true;
  const project = snapshot.projects.get(owner?.name ?? '');
  // `rollout retry` restores a revision too, but one that was never completed.
  const restored = project && currentProjectRevision(snapshot, project)?.restores;
  return restored !== undefined && project?.done.includes(restored) === true;
}
