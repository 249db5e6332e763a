import { existsSync, realpathSync } from 'node:fs';
import { basename, dirname, isAbsolute, join, posix } from 'node:path';
import { tryOrNull } from '@muster/core/runtime/errors';
import { findRepositoryRoot } from './disk-tree.ts';
import { hasUnitType, musterYamlFileName } from './file-names.ts';

interface GitCommit {
  /** At least 7 hex digits, and `-dirty` if the directories differ from the commit. */
  readonly id: string;
  /** The first line of the message, shortened and without control characters. */
  readonly subject: string;
}

const dirtyMark = '-dirty';
const gitLimitMs = 5_000;
/** A listing that decides which files are sent gets more time than one that only adds a remark. */
const listingLimitMs = 300_000;
const fetchLimitMs = 30_000;
const maxSubjectLength = 200;

/**
 * Returns the commit that is checked out in the repository of the first directory, or null if there
 * is no git, no repository or no commit.
 */
export async function readCheckedOutCommit(paths: readonly string[]): Promise<GitCommit | null> {
  const directories = realPaths(paths);
  const [first] = directories;
  if (first === undefined) return null;
  const [head, status] = await Promise.all([
    git(first, ['log', '-1', '--no-show-signature', '--abbrev=7', '--format=%h %s']),
    git(first, ['status', '--porcelain', '-z', '-uall', '--ignored', '--', ...directories]),
  ]);
  const [, id, subject = ''] = /^([0-9a-f]{7,}) ([^\n]*)/.exec(head ?? '') ?? [];
  if (id === undefined) return null;
  // git status fails if one of the directories is outside of the repository.
  const isDirty = status === null || status.split('\0').some(isChange);
  return {
    id: isDirty ? id + dirtyMark : id,
    subject: subject
      .slice(0, maxSubjectLength)
      .replace(/[\p{Cc}\p{Surrogate}]/gu, ' ')
      .trim(),
  };
}

/** Returns the full id for a name such as `HEAD`. Null if there is no git or no such commit. */
export async function resolveCommit(directory: string, name: string): Promise<string | null> {
  const words = ['rev-parse', '--verify', '--quiet', '--end-of-options', `${name}^{commit}`];
  return (await git(directory, words))?.trim() ?? null;
}

/**
 * Whether `head` is or descends from `commit`. A head that the repository lacks is fetched from
 * `origin`, which changes no branch. Null if git cannot tell.
 */
export async function commitContains(
  directory: string,
  head: string,
  commit: string,
): Promise<boolean | null> {
  if ((await resolveCommit(directory, head)) === null) {
    const flags = ['--quiet', '--no-tags', '--no-write-fetch-head', '--no-recurse-submodules'];
    await git(directory, ['fetch', ...flags, '--', 'origin', head], fetchLimitMs);
  }
  const missing = await git(directory, ['rev-list', '-1', commit, `^${head}`, '--']);
  return missing === null ? null : missing === '';
}

/**
 * Marks a commit as dirty if the `Files=` sources have uncommitted changes. Files that git ignores
 * do not count, because they are build output.
 */
export async function markDirtyIfSourcesChanged(
  commit: GitCommit,
  directory: string,
  sources: readonly string[],
): Promise<GitCommit> {
  if (sources.length === 0 || commit.id.endsWith(dirtyMark)) return commit;
  const status = await git(directory, ['status', '--porcelain', '-unormal', '--', ...sources]);
  return status === '' ? commit : { ...commit, id: commit.id + dirtyMark };
}

/**
 * Filters out the paths that git ignores, because builds may write secrets into such files.
 * @param source - the path of the source. A relative one is in a commit, where nothing is ignored.
 */
export async function notIgnoredByGit(
  source: string | undefined,
  paths: readonly string[],
): Promise<readonly string[]> {
  if (source === undefined || !isAbsolute(source) || paths.length === 0) return paths;
  const isFolder = existsSync(`${source}/.`);
  const cwd = isFolder ? source : dirname(source);
  if (findRepositoryRoot(cwd) === null) return paths;
  // The members of an archive count as ignored if the archive itself is.
  const nameOf = (path: string): string => (isFolder ? path : basename(source));
  const list = ['ls-files', '-z', '--others', '--ignored', '--exclude-standard', '--'];
  const ignored = (await git(cwd, [...list, ...paths.map(nameOf)]))?.split('\0');
  // If git fails, all files are treated as ignored.
  return paths.filter((path) => ignored?.includes(nameOf(path)) === false);
}

/**
 * Returns what git ignores in a folder of a repository and in its submodules, with a `/` after each
 * folder. It has `./` if the folder itself is ignored. Null if git is missing or fails.
 */
export async function listIgnoredByGit(folder: string): Promise<string[] | null> {
  const list = async (...flags: string[]) => {
    const words = ['ls-files', '-z', '--others', '--exclude-standard', ...flags];
    return (await git(folder, words, listingLimitMs))?.split('\0').slice(0, -1);
  };
  const [ignored, kept] = await Promise.all([list('--ignored', '--directory'), list('--cached')]);
  if (ignored === undefined || kept === undefined) return null;

  // git lists a submodule or another inner repository as one entry.
  for (const inner of kept.filter(
    (path) => path !== './' && existsSync(join(folder, path, '.git')),
  )) {
    const paths = await listIgnoredByGit(join(folder, inner));
    if (paths === null) return null;
    for (const path of paths) ignored.push(posix.join(inner, path));
  }
  return ignored;
}

/** Returns the files below a folder that git tracks. Null if git is missing or fails. */
export async function listTrackedByGit(folder: string): Promise<string[] | null> {
  const words = ['ls-files', '-z', '--recurse-submodules'];
  return (await git(folder, words, listingLimitMs))?.split('\0') ?? null;
}

/** Checks if a `git status` entry is a change. Ignored files count only if muster reads them. */
function isChange(entry: string): boolean {
  if (!entry.startsWith('!! ')) return entry !== '';
  return hasUnitType(entry) || entry.endsWith('.conf') || entry.endsWith(musterYamlFileName);
}

/** Resolves the paths. Returns none if one is missing, which `readUnitDirectories` reports. */
function realPaths(paths: readonly string[]): string[] {
  return tryOrNull(() => paths.map((path) => realpathSync.native(path))) ?? [];
}

/** Returns the output, or null if git is missing or fails. */
function git(cwd: string, args: readonly string[], timeout = gitLimitMs): Promise<string | null> {
  const { execFile } = process.getBuiltinModule('node:child_process');
  // In a git hook, these variables hold paths relative to the hook's directory, so unset them.
  const env = {
    ...process.env,
    GIT_DIR: undefined,
    GIT_WORK_TREE: undefined,
    GIT_INDEX_FILE: undefined,
    GIT_TERMINAL_PROMPT: '0',
  };
  const words = ['-C', cwd, '--no-optional-locks', '--literal-pathspecs', ...args];
  const options = { env, timeout, maxBuffer: 64 * 1024 * 1024 };
  return new Promise((resolve) => {
    execFile('git', words, options, (error, out) => resolve(error === null ? out : null));
  });
}
