import { createHash } from 'node:crypto';
import { constants, cpSync, existsSync, lstatSync, readFileSync, realpathSync } from 'node:fs';
import { dirname, join, posix, relative, sep } from 'node:path';
import {
  compareByCodeUnit,
  hasUnitType,
  musterYamlFileName,
} from '@muster/project-files/directory/file-names';
import type { ScannedEntry, ScannedFiles } from '../environments/environment-problems.ts';
import { listDiskSource } from '../files/disk-listing.ts';
import type { PathTest } from '../files/git-ignore.ts';
import { isFinderMetadata } from '@muster/files/sources/ignore-rules';
import { readContextRules, readDockerignores } from './context-rules.ts';
import type { ContextRules } from './context-rules.ts';

export const dockerfileNames = ['Dockerfile', 'Containerfile'];

export interface BuildContext {
  readonly hash: string;
  readonly files: ScannedFiles;
}

/**
 * Hashes a Dockerfile and the files that it can copy. The result is the same on each computer, so
 * times and owners do not count. Of a file's mode, only the bits count that decide whether another
 * user in the container can read or run it.
 *
 * Neither do `.git` and the project's unit files, although `COPY . .` may take them. They change
 * with each `git fetch` and each new number of instances, which must not replace the image.
 */
export async function hashBuildContext(dockerfile: string): Promise<BuildContext> {
  const context = dirname(dockerfile);
  const { isPrivate } = await readContextRules(dockerfile, context);
  const { ignoreTexts, listing, entries } = listContext(
    dockerfile,
    context,
    (path, isFolder) => isNoInput(context, path) || isPrivate(path, isFolder),
  );
  const sum = createHash('sha256');
  sum.update(JSON.stringify([readFileSync(dockerfile, 'utf8'), ignoreTexts]));
  const read = await listing.open(entries);
  for (const piece of describeEntries(context, entries, read)) sum.update(piece);

  const files = entries.flatMap((entry): ScannedEntry | [] =>
    entry.type === 'file' ? { ...entry, type: 'file', read: () => read(entry) } : [],
  );
  return { hash: sum.digest('hex'), files: { path: context, entries: files } };
}

/**
 * Copies what a build may get, because the builders know no other rules than `.dockerignore`.
 * @returns the paths that only muster's rules have left out
 */
export function copyBuildContext(context: string, to: string, rules: ContextRules): string[] {
  const [top, leftOut] = [realpathSync.native(context), new Array<string>()];
  const filter = (source: string): boolean => {
    const path = relative(top, source).replaceAll(sep, '/');
    if (/^(?:|\.dockerignore|\.containerignore)$/.test(path)) return true;
    const stats = lstatSync(source);
    if (stats.isSocket() || stats.isFIFO() || rules.isExcluded(path, stats.isDirectory()))
      return false;
    if (!rules.isPrivate(path, stats.isDirectory())) return true;
    leftOut.push(path);
    return false;
  };
  const exactly = { recursive: true, preserveTimestamps: true, verbatimSymlinks: true };
  cpSync(top, to, { ...exactly, filter, mode: constants.COPYFILE_FICLONE });
  return leftOut;
}

/** Hashes the files at and below a path of a context. With a link among them, all files count. */
export async function hashMountedFiles(
  dockerfile: string,
  context: string,
  mounted: string,
): Promise<string> {
  const isElsewhere = (path: string): boolean =>
    !`${path}/`.startsWith(`${mounted}/`) && !mounted.startsWith(`${path}/`);
  const { listing, entries } = listContext(dockerfile, context, (path) =>
    mounted === '.' ? isNoInput(context, path) : isElsewhere(path),
  );
  const sum = createHash('sha256');
  for (const piece of describeEntries(context, entries, await listing.open(entries)))
    sum.update(piece);
  if (mounted !== '.' && entries.some(({ type }) => type === 'link'))
    sum.update(await hashMountedFiles(dockerfile, context, '.'));
  return sum.digest('hex');
}

function listContext(dockerfile: string, context: string, isSkipped: PathTest) {
  const { texts: ignoreTexts, isExcluded: isIgnored } = readDockerignores(dockerfile, context);
  const listing = listDiskSource(context);
  const entries = [
    ...listing.list((path, isFolder) => isSkipped(path, isFolder) || isIgnored(path, isFolder)),
  ]
    .filter(({ path }) => !isIgnored(path, false))
    .filter(({ path }) => !existsSync(join(context, path, musterYamlFileName)))
    .sort((a, b) => compareByCodeUnit(a.path, b.path));
  return { ignoreTexts, listing, entries };
}

type Entry = ReturnType<typeof listContext>['entries'][number];

function* describeEntries(
  context: string,
  entries: readonly Entry[],
  read: (entry: Entry) => Iterable<Uint8Array>,
): Generator<string | Uint8Array> {
  for (const entry of entries) {
    const { path, type, size, isExecutable, target } = entry;
    const isPublic = path === '' || (lstatSync(join(context, path)).mode & 0o004) !== 0;
    yield JSON.stringify([path, type, size, isExecutable, isPublic, target]);
    if (type === 'file') yield* read(entry);
  }
}

function isNoInput(context: string, path: string): boolean {
  return posix.basename(path) === '.git' || isFinderMetadata(path) || isProjectFile(context, path);
}

/** Whether this is a muster.yaml, or a unit file or a folder of drop-ins beside one. */
function isProjectFile(context: string, path: string): boolean {
  const name = posix.basename(path);
  if (name === musterYamlFileName) return true;
  if (!hasUnitType(name.replace(/\.d$/, ''))) return false;
  return existsSync(join(context, posix.dirname(path), musterYamlFileName));
}
