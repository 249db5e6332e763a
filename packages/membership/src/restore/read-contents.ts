import type { UnpackedBackup } from '@muster/cluster-backup/unpack';
import { unitsInBackup } from '@muster/core/acceptance/backup-contents';
import type { BackupContents } from '@muster/core/acceptance/backup-contents';
import type { RestoreRequest } from '@muster/core/interfaces/setup';
import { isMachineRole } from '@muster/core/model/access';
import { tunnelPackages } from '@muster/core/model/encryption';
import type { RestoredEtcdData } from './stage-snapshot.ts';
import { unitsOfTrial } from './stage-trial.ts';
import { machinesInBackup } from './take-over.ts';

/** Reads what `musterctl setup --restore` needs for its plan. */
export async function readBackupContents(
  { saved, data }: RestoredEtcdData,
  { manifest }: UnpackedBackup,
  { trial }: RestoreRequest,
  now: number,
): Promise<BackupContents> {
  const records = await data.snapshot(saved.clusterId);
  const wanted = trial === undefined ? records.units : unitsOfTrial(records, trial.projects);
  const units = new Map([...records.units].filter(([name]) => wanted.has(name)));
  return {
    cluster: saved.authorities.cluster,
    clusterId: saved.clusterId,
    savedAt: manifest?.savedAt ?? null,
    machines: machinesInBackup(saved, ''),
    logins: saved.holders
      .filter(({ role, revoked }) => !isMachineRole(role) && revoked === undefined)
      .map(({ name }) => name),
    packages: [
      ...new Set([
        ...(records.policy?.packages ?? []),
        ...(records.encryption?.isOn ? tunnelPackages : []),
      ]),
    ],
    hasStorage: records.backupStorage !== null,
    projects: [...records.projects.keys()].sort(),
    trialProjects: trial?.projects ?? null,
    trialAllow: trial?.allow,
    ...unitsInBackup({ ...records, units }, now),
  };
}
