import { randomBytes } from 'node:crypto';
import type { BackupManifest } from '@muster/cluster-backup/manifest';
import type { BackupStorageClaimer } from '@muster/control/common/context';
import { RequestError } from '@muster/control/common/errors';
import { messageOf } from '@muster/core/runtime/errors';
import { openRestic, ResticError } from './restic.ts';
import type { Restic } from './restic.ts';

interface Snapshot {
  readonly hostname: string;
  readonly paths: readonly string[];
}

const keyFile = '/projects.key';
export const clusterBackupFile = '/cluster.backup';
/**
 * Earlier versions shipped an example project `backup`, which gives its snapshots this host.
 * musterd gives them the cluster's id.
 */
const exampleHost = 'muster';

/**
 * Returns the function that opens or creates a repository, and saves the projects' key in it. A key
 * that is already there wins, because the repositories of projects beside it depend on that one.
 */
export function createStorageClaimer(state: string): BackupStorageClaimer {
  return async ({ variables, clusterId, knownKey, isReadOnly }, signal) => {
    const restic = openRestic(variables, state, signal);
    try {
      const snapshots = await listOrCreate(restic, isReadOnly);
      const owners = await ownersOf(restic, snapshots);
      if (owners.some((owner) => owner !== clusterId))
        refuse(
          'the storage has the backups of another cluster: choose another path, or bring that cluster back with "musterctl setup HOSTS --restore FILE"',
        );
      const isNew = !snapshots.some(({ paths }) => paths.includes(keyFile));
      // A restored cluster has the key from its backup, so a damaged copy must not stop it.
      const spare = isReadOnly && owners.length > 0 ? knownKey : undefined;
      const reading = isNew ? Promise.resolve(null) : readKey(restic, isReadOnly);
      const found =
        spare === undefined ? await reading : ((await reading.catch(() => null)) ?? spare);
      if (found !== null) return { projectsKey: found, isNew };
      if (isReadOnly)
        refuse(
          'a test restore, or a restore that is not accepted yet, can only use storage that the cluster has used before',
        );
      const projectsKey = knownKey ?? randomBytes(32).toString('hex');
      const save = ['backup', '--host', clusterId, '--stdin', '--stdin-filename', keyFile];
      await restic(save, { input: [projectsKey] });
      return { projectsKey, isNew };
    } catch (error) {
      if (error instanceof ResticError) refuse(`cannot use the storage: ${error.message}`);
      throw error;
    }
  };
}

function refuse(message: string): never {
  throw new RequestError('refused', message);
}

/** Older versions of restic have no status for a missing repository, but `init` never replaces one. */
async function listOrCreate(restic: Restic, isReadOnly: boolean): Promise<readonly Snapshot[]> {
  try {
    const snapshots: Snapshot[] | null = JSON.parse(
      await restic(['snapshots', '--no-lock', '--json']),
    );
    return snapshots ?? [];
  } catch (error) {
    if (!(error instanceof ResticError) || error.isTimeout || isReadOnly) throw error;
    // Over SFTP, this creates 256 directories.
    await restic(['init'], { seconds: 120 }).catch((second: unknown) =>
      refuse(`cannot use the storage: ${error.message}\n${messageOf(second)}`),
    );
    return [];
  }
}

/** Returns the ids of the clusters whose backups these are. */
async function ownersOf(restic: Restic, snapshots: readonly Snapshot[]): Promise<string[]> {
  const hosts = snapshots
    .filter(({ paths }) => paths.includes(keyFile) || paths.includes(clusterBackupFile))
    .map(({ hostname }) => hostname);
  const ids = hosts.filter((host) => host !== exampleHost);
  if (ids.length > 0 || hosts.length === 0) return ids;
  const dump = ['dump', '--no-lock', '--path', clusterBackupFile, 'latest', clusterBackupFile];
  const manifest: BackupManifest = JSON.parse(await restic(dump, { mode: 'manifest' }));
  return [manifest.cluster.id];
}

/** Returns null if a repair has emptied the file. Taking a lock shows that the keys may write. */
async function readKey(restic: Restic, isReadOnly: boolean): Promise<string | null> {
  const lock = isReadOnly ? ['--no-lock'] : [];
  if (!isReadOnly) await restic(['unlock']);
  const text = await restic(['dump', '--quiet', ...lock, '--path', keyFile, 'latest', keyFile]);
  return /^[0-9a-f]{64}$/m.exec(text)?.[0] ?? null;
}
