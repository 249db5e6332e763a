import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { tryOrNull } from '@muster/core/runtime/errors';
import { parseIgnoreRules } from '@muster/files/sources/ignore-rules';
import type { FileSourceListing } from '@muster/files/sources/listing';
import { findRepositoryRoot } from '@muster/project-files/directory/disk-tree';
import { listIgnoredByGit } from '@muster/project-files/directory/read-commit';
import { FileSourceError } from './local-bundle.ts';

export type PathTest = (path: string, isFolder: boolean) => boolean;

/** Outside of a repository, the .gitignore at the top counts. `!NAME` in .musterignore overrides git. */
export async function gitIgnoreTest(top: string, listing: FileSourceListing): Promise<PathTest> {
  const listed = await ignoredInRepository(top);
  const file = listed === null ? tryOrNull(() => readFileSync(join(top, '.gitignore'))) : null;
  // `readBundle` reports a .musterignore that cannot be read.
  const own = await parseIgnoreRules(tryOrNull(() => listing.rules())).catch(() => null);
  const rules = await parseIgnoreRules(file).catch(() => {
    throw new FileSourceError(`${join(top, '.gitignore')} is not text: save it as UTF-8`);
  });

  return (path, isFolder) => {
    const name = isFolder ? `${path}/` : path;
    const isIgnored = listed?.has(name) ?? rules.isLeftOut(path, isFolder);
    return isIgnored && own?.isAllowed(name) !== true;
  };
}

/** Returns null if the folder is in no repository, or in one that ignores all of it. */
async function ignoredInRepository(top: string): Promise<ReadonlySet<string> | null> {
  const root = findRepositoryRoot(top);
  // The manual's pre-commit hook marks the top of its copy with an empty .git.
  if (root === null || tryOrNull(() => readdirSync(join(root, '.git')).length) === 0) return null;

  const paths = await listIgnoredByGit(top);
  if (paths !== null) return paths.includes('./') ? null : new Set(paths);
  throw new FileSourceError(
    `git cannot list the ignored files of ${top}, which must not be sent: make "git status" work there`,
  );
}
