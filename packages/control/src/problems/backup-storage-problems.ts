import { backupPauseOf } from '@muster/core/data/backup-secret';
import { clusterBackupIntervalMs } from '@muster/core/model/backup-storage';
import type { ProblemFinder } from './finder.ts';

const overdueMs = clusterBackupIntervalMs + 2 * 3_600_000;

/** Finds a backup of the cluster to its backup storage that has failed, or is overdue. */
export const findFailingClusterBackup: ProblemFinder = ({ snapshot, now }) => {
  if (snapshot.backupStorage === null || backupPauseOf(snapshot) !== null) return [];
  const { location, origin, saved, failure } = snapshot.backupStorage;
  if (failure?.isUnverified)
    return {
      title: `The cluster's backups in ${location} may be damaged`,
      why: failure.why,
      since: failure.since,
      remedy:
        'Load restic.env, run "restic check --read-data" and the repairs that it names, and then: musterctl backup-storage set restic.env',
    };
  const title = `The cluster is not being backed up to ${location}`;
  if (failure !== undefined) {
    const remedy =
      'The leader tries again. If the keys have changed or the repository is gone: musterctl backup-storage set FILE';
    return { title, why: failure.why, since: failure.since, remedy };
  }
  const last = Math.max(saved?.at ?? origin.at ?? 0, snapshot.restore?.acceptedBy?.at ?? 0);
  if (now - last < overdueMs) return [];
  const why = 'No backup has finished for 8 hours.';
  return { title, why, remedy: 'Take one now: musterctl backup-storage run' };
};
