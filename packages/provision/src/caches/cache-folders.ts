import { lstat, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { nullIfMissing } from '@muster/core/runtime/errors';
import { runProgram } from '@muster/systemd/programs/run-program';
import script from './cache-folder.sh' with { type: 'text' };

export interface CacheFolder {
  readonly kind: 'build' | 'image-build' | 'sync' | 'restic';
  /** Null for a sync and for restic, whose folders do not tell. */
  readonly project: string | null;
  readonly path: string;
  /** When the folder itself last changed, in ms since the epoch. No build can set this time. */
  readonly usedAt: number;
}

export interface CacheRoots {
  /** `/var/cache`, or null for a user's musterd, which has nothing there. */
  readonly cache: string | null;
  /** musterd's state directory. */
  readonly state: string;
}

/** Beside these folders, restic's cache directory has the known hosts of SFTP, which must stay. */
const repositoryId = /^[0-9a-f]{64}$/;
const fileOfSync = /^(?:sync-[0-9a-f]{64}\.json|git-(?:clone|work|removed)-.+)$/;

/** Returns the caches, least recently used first. It walks none of them. */
export async function findCacheFolders({ cache, state }: CacheRoots): Promise<CacheFolder[]> {
  const found = await foldersIn(join(state, 'restic'), 'restic', repositoryId);
  if (cache !== null) {
    found.push(
      ...(await foldersIn(join(cache, 'private/muster-build'), 'build', /./)),
      ...(await foldersIn(join(cache, 'muster_images'), 'image-build', /./)),
      ...(await foldersIn(join(cache, 'muster-data'), 'restic', repositoryId)),
    );
    for (const folder of await foldersIn(cache, 'sync', /^muster-/)) {
      if ((await namesIn(folder.path)).some((name) => fileOfSync.test(name))) found.push(folder);
    }
  }
  return found.sort((a, b) => a.usedAt - b.usedAt);
}

async function foldersIn(
  parent: string,
  kind: CacheFolder['kind'],
  pattern: RegExp,
): Promise<CacheFolder[]> {
  const folders: CacheFolder[] = [];
  for (const name of (await namesIn(parent)).filter((each) => pattern.test(each))) {
    const path = join(parent, name);
    const stats = await lstat(path).catch(nullIfMissing);
    // The cache of a project's deployers has a suffix.
    const project = kind === 'build' || kind === 'image-build' ? name.replace(/_\d+$/, '') : null;
    if (stats?.isDirectory()) folders.push({ kind, project, path, usedAt: stats.ctimeMs });
  }
  return folders;
}

export async function isEmptyFolder({ path }: CacheFolder): Promise<boolean> {
  return (await namesIn(path)).length === 0;
}

async function namesIn(directory: string): Promise<string[]> {
  return (await readdir(directory).catch(nullIfMissing)) ?? [];
}

/** Runs an action of cache-folder.sh, and returns the words of its reply. */
export async function actOnFolder(
  action: 'measure' | 'is-used' | 'empty' | 'remove',
  { kind, path, project }: CacheFolder,
): Promise<string[]> {
  const command = ['nice', 'bash', '--norc', '-c', script, 'cache-folder', action, kind, path];
  const ran = await runProgram([...command, project ?? ''], { timeoutMs: 30 * 60_000 });
  if (ran.status !== 0) throw new Error(`cannot ${action} ${path}: ${ran.errorText.slice(0, 500)}`);
  return ran.stdout.trim().split(' ');
}
