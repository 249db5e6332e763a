import { fallbackOnError, tryOrNull } from '@muster/core';
import { formatResticEnv, parseResticEnv, projectBackupVariables } from '@muster/core/recovery';
import type { BackupContents } from '@muster/core/recovery';
import { chooseSnapshot, parseSnapshots } from '@muster/data';
import type { DataSnapshot } from '@muster/data';
import type { ResticEnv } from '../backups/read-restic-env.ts';
import type { LatestSnapshots } from './restore-plan.ts';
import { HostError } from './ssh-host.ts';
import type { Host } from './ssh-host.ts';

/**
 * Finds the snapshots that a restore would take from the cluster's storage. They serve only for the
 * plan, which says so if one was not found.
 */
export async function readLatestSnapshots(
  host: Host,
  storage: ResticEnv,
  { backedUp, clusterId }: BackupContents,
): Promise<LatestSnapshots> {
  const restic = (input: string, ...args: string[]) =>
    host.read('restic', { args, input }).catch(fallbackOnError(HostError, null));
  const snapshots = new Map<string, DataSnapshot>();
  const key = await restic(storage.text, 'dump', '--path=/projects.key', 'latest', 'projects.key');
  if (key === null) return snapshots;
  const secrets = { variables: parseResticEnv(storage.text), projectsKey: key.trim() };
  const restored = { cluster: clusterId, restore: { id: '', at: Infinity } };
  for (const { unit, project } of backedUp.filter(({ hasOwnStorage }) => !hasOwnStorage)) {
    const variables = projectBackupVariables(secrets, project);
    const repository = `${variables['RESTIC_REPOSITORY']}/${unit}`;
    const input = formatResticEnv({ ...variables, RESTIC_REPOSITORY: repository });
    const json = await restic(input, 'snapshots', '--json');
    if (json === null) continue;
    const latest = tryOrNull(() =>
      chooseSnapshot(parseSnapshots(json), { ...restored, unit, id: undefined }),
    );
    if (latest !== null) snapshots.set(unit, latest);
  }
  return snapshots;
}
