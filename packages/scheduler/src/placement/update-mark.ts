import { isDeepStrictEqual } from 'node:util';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Assignment } from '@muster/core/model/assignment';
import { isUpgraded } from '@muster/core/model/releases';
import { currentProjectRevision } from '@muster/core/projects/pending-writes';
import { templateOrName } from '@muster/core/unit-file/unit-name';

type Next = Omit<Assignment, 'modRevision'>;

/** Sets `Assignment.isUpdate` and `isDisabled`. Later assignments keep them while they are true. */
export function withUpdateMark(snapshot: ClusterSnapshot, next: Next): Next {
  const stored = snapshot.assignments.get(next.unit)?.get(next.machine);
  const unit = snapshot.units.get(next.unit);
  if (stored === undefined || unit === undefined || !isUpgraded(snapshot)) return next;
  const project = snapshot.projects.get(unit.project?.name ?? '');
  const revision = project && currentProjectRevision(snapshot, project);
  // `rollout retry` restores a revision too, but one that was never completed.
  const isUndo = project?.done.includes(revision?.restores ?? 0) === true;
  const lastHealthy = snapshot.changes.get(templateOrName(unit.name))?.lastHealthy.get(unit.name);
  const isForward = next.hash === unit.hash && next.hash !== lastHealthy && !isUndo;
  const isUpdate =
    stored.hash === next.hash ? stored.isUpdate : isForward && stored.role === 'holder';
  const isStopped =
    unit.desiredState === 'loaded' &&
    (stored.desiredState === 'launched' || stored.isDisabled === true);
  const isDisabled = isStopped && isDeepStrictEqual(unit.origin, revision?.origin);
  return { ...next, ...(isUpdate && { isUpdate }), ...(isDisabled && { isDisabled }) };
}
