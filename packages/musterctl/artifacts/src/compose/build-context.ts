import { createHash } from 'node:crypto';
import { existsSync, lstatSync, readFileSync } from 'node:fs';
import { dirname, join, posix } from 'node:path';
import {
  compareByCodeUnit,
  hasUnitType,
  musterYamlFileName,
} from '@muster/project-files/directory/file-names';
import { listIgnoredByGit } from '@muster/project-files/directory/read-commit';
import type { ScannedEntry, ScannedFiles } from '../environments/environment-problems.ts';
import { isEnvFile } from '@muster/files/sources/content-checks';
import { listDiskSource } from '../files/disk-listing.ts';
import { isFinderMetadata } from '@muster/files/sources/ignore-rules';
import { parseDockerignore } from './dockerignore.ts';

export const dockerfileNames = ['Dockerfile', 'Containerfile'];

export interface BuildContext {
  readonly hash: string;
  readonly files: ScannedFiles;
  /** The files such as `.env` that the Dockerfile can copy, unless `.dockerignore` has `!NAME`. */
  readonly envFiles: readonly string[];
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
  const ignoreTexts = readIgnoreFiles(dockerfile);
  const ignores = ignoreTexts.map(parseDockerignore);

  // Docker and podman prefer different ignore files, so all of them have to agree.
  const isLeftOut = (path: string, isFolder: boolean): boolean =>
    posix.basename(path) === '.git' ||
    isFinderMetadata(path) ||
    isProjectFile(context, path) ||
    (ignores.length > 0 && ignores.every((isIgnored) => isIgnored(path, isFolder)));
  const listing = listDiskSource(context);
  const entries = [...listing.list(isLeftOut)]
    .filter(({ path }) => ignores.length === 0 || !ignores.every((each) => each(path, false)))
    .filter(({ path }) => !existsSync(join(context, path, musterYamlFileName)))
    .sort((a, b) => compareByCodeUnit(a.path, b.path));

  const sum = createHash('sha256');
  sum.update(JSON.stringify([readFileSync(dockerfile, 'utf8'), ignoreTexts]));
  const read = await listing.open(entries);
  for (const entry of entries) {
    const { path, type, size, isExecutable, target } = entry;
    const isPublic = path === '' || (lstatSync(join(context, path)).mode & 0o004) !== 0;
    sum.update(JSON.stringify([path, type, size, isExecutable, isPublic, target]));
    if (type === 'file') for (const piece of read(entry)) sum.update(piece);
  }

  const files = entries.flatMap((entry): ScannedEntry | [] =>
    entry.type === 'file' ? { ...entry, type: 'file', read: () => read(entry) } : [],
  );
  const allowed = ignoreTexts.flatMap((text) => text.split(/\r?\n/));
  const envFiles = files
    .map(({ path }) => path)
    .filter((path) => isEnvFile(path) && !allowed.includes(`!${path}`));
  return { hash: sum.digest('hex'), files: { path: context, entries: files }, envFiles };
}

/** Returns those of the context's files that git ignores, which are likely to have real secrets. */
export async function keptOutOfGit(context: string, paths: readonly string[]): Promise<string[]> {
  const ignored = paths.length === 0 ? [] : ((await listIgnoredByGit(context)) ?? []);
  return paths.filter((path) =>
    ignored.some((each) => each === path || (each.endsWith('/') && path.startsWith(each))),
  );
}

function readIgnoreFiles(dockerfile: string): string[] {
  return ['.dockerignore', '.containerignore'].flatMap((name) => {
    const paths = [dockerfile + name, join(dirname(dockerfile), name)];
    const found = paths.find((path) => existsSync(path));
    return found === undefined ? [] : readFileSync(found, 'utf8');
  });
}

/** Whether this is a muster.yaml, or a unit file or a folder of drop-ins beside one. */
function isProjectFile(context: string, path: string): boolean {
  const name = posix.basename(path);
  if (name === musterYamlFileName) return true;
  if (!hasUnitType(name.replace(/\.d$/, ''))) return false;
  return existsSync(join(context, posix.dirname(path), musterYamlFileName));
}
