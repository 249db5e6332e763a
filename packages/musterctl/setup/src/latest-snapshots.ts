import type { BackupContents } from '@muster/core/acceptance/backup-contents';
import { projectBackupVariables } from '@muster/core/data/backup-secret';
import { formatResticEnv, parseResticEnv } from '@muster/core/data/restic-env';
import { fallbackOnError, tryOrNull } from '@muster/core/runtime/errors';
import { chooseSnapshot, parseSnapshots } from '@muster/data/operations/snapshots';
import type { DataSnapshot } from '@muster/data/operations/snapshots';
import type { ResticEnv } from './read-restic-env.ts';
import type { LatestSnapshots } from './restore-plan.ts';
import { HostError } from './ssh-host.ts';
import type { Host } from './ssh-host.ts';

/**
 * Finds the snapshots that a restore would take from the cluster's storage. They serve only for the
 * plan, which says so if one was not found or could not be read.
 */
export async function readLatestSnapshots(
  host: Host,
  storage: ResticEnv,
  { backedUp, clusterId }: BackupContents,
): Promise<LatestSnapshots> {
  const snapshots = new Map<string, DataSnapshot | null>();
  const unreadable = fallbackOnError(HostError, null);

  const args = ['dump', '--path=/projects.key', 'latest', 'projects.key'];
  const key = await host.read('restic', { args, input: storage.text }).catch(unreadable);
  if (key === null) return snapshots;

  const secrets = { variables: parseResticEnv(storage.text), projectsKey: key.trim() };
  const restored = { cluster: clusterId, restore: { id: '', at: Infinity } };
  for (const { unit, project } of backedUp.filter(({ hasOwnStorage }) => !hasOwnStorage)) {
    const variables = projectBackupVariables(secrets, project);
    const repository = `${variables['RESTIC_REPOSITORY']}/${unit}`;
    const input = formatResticEnv({ ...variables, RESTIC_REPOSITORY: repository });
    const json = await host.read('list-snapshots', { input }).catch(unreadable);
    const all = json === null ? null : tryOrNull(() => parseSnapshots(json || '[]'));
    if (all === null) continue;

    const latest = tryOrNull(() => chooseSnapshot(all, { ...restored, unit, id: undefined }));
    snapshots.set(unit, latest);
  }
  return snapshots;
}
