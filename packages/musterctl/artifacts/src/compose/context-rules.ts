import { existsSync, readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { isEnvFile } from '@muster/files/sources/content-checks';
import { parseIgnoreRules } from '@muster/files/sources/ignore-rules';
import { listTrackedByGit } from '@muster/project-files/directory/read-commit';
import { inspectDockerfile } from '@muster/project-files/dockerfile/inspect-dockerfile';
import { listDiskSource } from '../files/disk-listing.ts';
import { gitIgnoreTest } from '../files/git-ignore.ts';
import type { PathTest } from '../files/git-ignore.ts';
import { parseDockerignore } from './dockerignore.ts';

/** The rules that say which files a build on this computer gets. */
export interface ContextRules {
  /** Whether `.dockerignore` names a path. */
  readonly isExcluded: PathTest;
  /** Whether git or `.musterignore` keeps out a path for which no other file asks. */
  readonly isPrivate: PathTest;
  /** Whether a path is a file such as `.env` that the Dockerfile would copy, and that git lacks. */
  readonly isUndecided: (path: string) => boolean;
}

export function readDockerignores(dockerfile: string, context: string) {
  const texts = ['.dockerignore', '.containerignore'].flatMap((name) => {
    const found = [dockerfile + name, join(context, name)].find((path) => existsSync(path));
    return found === undefined ? [] : readFileSync(found, 'utf8');
  });
  const ignores = texts.map(parseDockerignore);
  // Docker and podman prefer different ignore files, so all of them have to agree.
  const isExcluded: PathTest = (path, isFolder) =>
    ignores.length > 0 && ignores.every((each) => each(path, isFolder));
  return { texts, isExcluded };
}

export async function readContextRules(
  dockerfile: string,
  context: string,
  target: string | null = null,
): Promise<ContextRules> {
  const { texts, isExcluded } = readDockerignores(dockerfile, context);
  const listing = listDiskSource(context);
  const isIgnored = await gitIgnoreTest(context, listing);
  const own = await parseIgnoreRules(listing.rules());
  const tracked = new Set(await listTrackedByGit(context));
  const { sources } = inspectDockerfile(readFileSync(dockerfile, 'utf8'), target);
  const copied = sources.map(({ path }) => path);
  const exceptions = texts
    .flatMap((text) => text.split('\n'))
    .flatMap((line) => /^\s*!\/?(.*?)\/?\s*$/.exec(line)?.[1] ?? []);
  const isCopied = parseDockerignore(copied.map((path) => (path === '.' ? '*' : path)).join('\n'));
  const [isAllowed, isNamed] = [namedBy(exceptions), namedBy([...exceptions, ...copied])];
  const isSecret = (path: string): boolean =>
    isEnvFile(path) && !tracked.has(path) && !isAllowed(path) && !own.isAllowed(path);
  const isDropped: PathTest = (path, isFolder) =>
    isIgnored(path, isFolder) || own.isLeftOut(path, isFolder);
  // A folder that stays although it is ignored, such as a build's output, stays whole.
  const isInDropped = (path: string): boolean =>
    path.includes('/') &&
    (isDropped(posix.dirname(path), true) || isInDropped(posix.dirname(path)));
  return {
    isExcluded,
    isPrivate: (path, isFolder) =>
      (!isFolder && isSecret(path)) ||
      (isDropped(path, isFolder) && !isInDropped(path) && !isNamed(path)),
    isUndecided: (path) => isSecret(path) && isCopied(path, false) && !own.isLeftOut(path, false),
  };
}

/** Matches what the patterns name and the folders on the way. A bare `*` names nothing. */
function namedBy(patterns: readonly string[]): (path: string) => boolean {
  const named = patterns.flatMap((pattern) =>
    pattern
      .split('/')
      .flatMap((part, i, all) => (/^[.*]*$/.test(part) ? [] : all.slice(0, i + 1).join('/'))),
  );
  return (path) => named.some((each) => posix.matchesGlob(path, each));
}
