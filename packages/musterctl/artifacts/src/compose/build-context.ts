import { createHash } from 'node:crypto';
import { existsSync, lstatSync, readFileSync } from 'node:fs';
import { dirname, join, posix, resolve } from 'node:path';
import type { ImageBuild } from '@muster/project-files/compose/images';
import {
  compareByCodeUnit,
  hasUnitType,
  musterYamlFileName,
} from '@muster/project-files/directory/file-names';
import type { ScannedEntry, ScannedFiles } from '../environments/environment-problems.ts';
import { listDiskSource } from '../files/disk-listing.ts';
import { isFinderMetadata } from '@muster/files/sources/ignore-rules';
import { parseDockerignore } from './dockerignore.ts';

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
  const { ignoreTexts, listing, entries } = listContext(dockerfile, context, (path) =>
    isNoInput(context, path),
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

/** Lists the entries of a context that neither `isSkipped` nor the ignore files leave out. */
export function listContext(
  dockerfile: string,
  context: string,
  isSkipped: (path: string, isFolder: boolean) => boolean,
) {
  const ignoreTexts = findIgnoreFiles(dockerfile, context).map((path) =>
    readFileSync(path, 'utf8'),
  );
  const ignores = ignoreTexts.map(parseDockerignore);
  // Docker and podman prefer different ignore files, so all of them have to agree.
  const isIgnored = (path: string, isFolder: boolean): boolean =>
    ignores.length > 0 && ignores.every((each) => each(path, isFolder));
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

export function readBuildFlags({ context, flags }: Pick<ImageBuild, 'context' | 'flags'>) {
  const valuesOf = (name: string): string[] =>
    flags.flatMap((flag) => (flag.startsWith(`--${name}=`) ? flag.slice(name.length + 3) : []));
  const dockerfile = resolve(context, valuesOf('file')[0] ?? 'Dockerfile');
  return { dockerfile, target: valuesOf('target')[0] ?? null, args: valuesOf('build-arg') };
}

export function findIgnoreFiles(dockerfile: string, context: string): string[] {
  return ['.dockerignore', '.containerignore'].flatMap(
    (name) => [dockerfile + name, join(context, name)].find((path) => existsSync(path)) ?? [],
  );
}

/** Whether this is a muster.yaml, or a unit file or a folder of drop-ins beside one. */
function isProjectFile(context: string, path: string): boolean {
  const name = posix.basename(path);
  if (name === musterYamlFileName) return true;
  if (!hasUnitType(name.replace(/\.d$/, ''))) return false;
  return existsSync(join(context, posix.dirname(path), musterYamlFileName));
}
