import { currentFactsOf } from '@muster/core/data/directories';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Project, ProjectRevision } from '@muster/core/model/project';
import { hasFailedUnit } from '@muster/core/projects/atomic-undo';
import { isRolledOut } from '@muster/core/projects/pending-writes';
import type { RolloutBody } from '@muster/protocol/bodies';

type Rollout = Pick<RolloutBody, 'state' | 'stuckAt' | 'units'>;

/** Whether the leader is to undo a project's current revision if a unit fails. */
export function isUndoneOnFailure(
  snapshot: Pick<ClusterSnapshot, 'restore'>,
  project: Project,
  revision: Pick<ProjectRevision, 'isAtomic' | 'number' | 'createRevision'>,
): boolean {
  return (
    revision.isAtomic === true &&
    !isRolledOut(project) &&
    lastingRefusal(snapshot, project, revision) === null
  );
}

/** Says why the leader does not roll back an atomic revision, or not yet. Null if it may. */
export function whyNotUndone(
  snapshot: ClusterSnapshot,
  project: Project,
  revision: ProjectRevision,
  rollout: Rollout,
): string | null {
  if (project.notUndone?.number === revision.number) return project.notUndone.why;
  if (revision.isAtomic !== true || rollout.state !== 'stuck') return null;
  const lasting = lastingRefusal(snapshot, project, revision);
  if (lasting !== null) return lasting;
  if (!hasFailedUnit(rollout)) return 'no unit has failed';
  return revision.isAtomicByDefault === true ? awaitedRepair(snapshot, rollout) : null;
}

function lastingRefusal(
  { restore }: Pick<ClusterSnapshot, 'restore'>,
  { notUndone, done }: Project,
  { number, createRevision }: Pick<ProjectRevision, 'number' | 'createRevision'>,
): string | null {
  if (notUndone?.number === number) return notUndone.why;
  if (done.length === 0) return 'there is no completed revision';
  // A revision from a backup may have been completed since, and have converted data.
  return createRevision < (restore?.firstRevision ?? 0) ? 'it comes from a backup' : null;
}

/**
 * Finds what people repair without another deploy, after which the rollout goes on. The answer is
 * not stored, so a service that fails after the repair is still rolled back. A failed job counts
 * whatever else has failed, because after an undo `restart` would run its old version.
 */
function awaitedRepair(snapshot: ClusterSnapshot, { units }: Rollout): string | null {
  const failed = units.filter(({ state, failure }) => state === 'failed' || failure !== undefined);
  if (failed.length === 0) return 'it goes on when each unit can run, and only --atomic gives up';
  const job = failed.find(({ unit }) => currentFactsOf(snapshot, unit).isOnce);
  if (job !== undefined) return `it goes on when ${job.unit} has succeeded`;
  const unset = failed
    .filter(({ failure }) => failure?.code !== 'companion')
    .map(({ unit }) =>
      currentFactsOf(snapshot, unit).credentials.find(
        ({ name, isOptional }) => !isOptional && !snapshot.credentials.has(name),
      ),
    );
  const [first] = unset;
  if (first === undefined || unset.includes(undefined)) return null;
  return `it goes on when the secret ${first.name} is set`;
}
