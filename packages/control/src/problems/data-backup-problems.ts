import { unitsWithBackup } from '@muster/core/data/backup-job';
import { backupUnitsOf } from '@muster/core/data/backup-names';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { currentBackupFaults, stoppedForBackup } from '@muster/core/status/data-backup-status';
import { shortList } from '@muster/core/text/first-few';
import type { ProblemFinder } from './finder.ts';

const longStopMs = 2 * 60_000;

/** Returns the jobs whose failure the finders of this file report with its reason. */
export function explainedBackupJobs(snapshot: ClusterSnapshot): string[] {
  return currentBackupFaults(snapshot)
    .filter(({ code }) => code === 'failed' || code === 'damaged')
    .map(({ job }) => job);
}

export const findFailedDataBackups: ProblemFinder = ({ snapshot }) =>
  currentBackupFaults(snapshot).flatMap(({ unit, job, machine, code, reason = '' }) => {
    if (code !== 'failed' && code !== 'unverified') return [];
    return {
      subject: unit,
      title: `${code === 'failed' ? job : `The verification of the backups of ${unit}`} has failed on ${machine}`,
      why: reason,
      remedy: `Correct that, and wait for the next attempt or run: musterctl data backup ${unit}`,
      units: [job],
      machines: [machine],
    };
  });

export const findDamagedDataBackups: ProblemFinder = ({ snapshot }) =>
  currentBackupFaults(snapshot).flatMap(({ unit, job, machine, code }) => {
    const common = { subject: `${unit} ${code}`, units: [job], machines: [machine] };
    const repair = `musterctl data repair ${unit}`;
    if (code === 'damaged')
      return {
        ...common,
        title: `The backups of ${unit} are damaged`,
        why: 'The storage has lost or changed files of the repository, so even a new snapshot may not be restorable.',
        remedy: `Upload the data again: ${repair}`,
      };
    if (code !== 'vanished') return [];
    return {
      ...common,
      title: `The earlier backups of ${unit} are gone`,
      why: 'Their repository was not found in the storage, so a new one was created.',
      remedy: `Correct RESTIC_REPOSITORY or bring the old repository back, if you can. Then: ${repair}`,
    };
  });

export const findInconsistentDataBackups: ProblemFinder = ({ snapshot }) =>
  currentBackupFaults(snapshot)
    .filter(({ code }) => code === 'inconsistent')
    .map(({ unit, job, machine, reason = '' }) => ({
      subject: unit,
      title: `The latest backup of ${unit} may be inconsistent`,
      why: reason,
      remedy: `Add BackupStop=yes to stop the unit for the copy, or BackupCommand= to write a dump. BackupStop=no accepts such copies.\nThen apply, and run: musterctl data backup ${unit}`,
      units: [job],
      machines: [machine],
    }));

export const findLongBackupStops: ProblemFinder = ({ snapshot, now }) =>
  unitsWithBackup(snapshot).flatMap((unit) => {
    const stopped = stoppedForBackup(snapshot, unit).filter(
      ({ since }) => now - since > longStopMs,
    );
    const [first] = stopped;
    if (first === undefined) return [];
    const units = stopped.map((state) => state.unit);
    return {
      subject: unit,
      title: `A backup has stopped ${shortList(units)} for more than 2 minutes`,
      why: 'With BackupStop=yes, units are down while their changes are copied, for 30 minutes at most.',
      remedy: `They start by themselves when the copy is done.\nTo give up the backup and start them now: musterctl stop ${backupUnitsOf(unit).job}`,
      units,
      machines: [first.machine],
      since: first.since,
    };
  });
