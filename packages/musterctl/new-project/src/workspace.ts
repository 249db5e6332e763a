import { existsSync } from 'node:fs';
import { dirname, join, posix, relative, resolve, sep } from 'node:path';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import { readPackageJson } from './application-files.ts';
import { fieldOf, readYaml, stringsOf } from './parse-files.ts';

/** A workspace of npm, pnpm, Yarn or Bun. */
export interface Workspace {
  /** The path from the working directory to its root, such as `../..` or `.`. */
  readonly top: string;
  /** The path from its root to the working directory, such as `apps/api`, or empty. */
  readonly member: string;
}

/** Finds the workspace whose member or root the working directory is, within its repository. */
export function findWorkspace(): Workspace | null {
  const here = resolve('.');
  let folder = here;
  while (folder !== dirname(folder) && !existsSync(join(folder, '.git'))) {
    folder = dirname(folder);
    const top = relative(here, folder).replaceAll(sep, '/');
    const member = relative(folder, here).replaceAll(sep, '/');
    const matching = readMemberPatterns(top)?.filter((pattern) => matches(member, pattern)) ?? [];
    if (matching.length === 0 || matching.some((pattern) => pattern.startsWith('!'))) continue;

    if (/^[\w@][\w@./-]*$/.test(member)) return { top, member };
    throw new CommandFailedError(
      `the path ${JSON.stringify(member)} in the workspace cannot be written into a unit: rename it, with only letters, digits and "@._-"`,
    );
  }
  return readMemberPatterns('.') === null ? null : { top: '.', member: '' };
}

/**
 * Returns null if the folder is not the root of a workspace. build-node.sh finds the same members,
 * but reads pnpm-workspace.yaml only if it builds with pnpm.
 */
function readMemberPatterns(folder: string): string[] | null {
  const ofPnpm = readYaml(join(folder, 'pnpm-workspace.yaml'));
  const { workspaces } = readPackageJson(folder);
  if (ofPnpm === undefined && !workspaces) return null;

  // For npm, an exclusion is void if it matches a later pattern, as "!old/*" does "old/api".
  const ofOthers = stringsOf(fieldOf(workspaces, 'packages') ?? workspaces).filter(
    (pattern, index, all) =>
      !pattern.startsWith('!') ||
      !all.slice(index).some((later) => !later.startsWith('!') && matches(later, pattern)),
  );
  return [...stringsOf(fieldOf(ofPnpm, 'packages')), ...ofOthers];
}

/** With the name of the file behind both, `apps/**` also matches `apps`, as for npm and pnpm. */
function matches(folder: string, pattern: string): boolean {
  const manifestIn = (path: string): string => posix.join('.', path, 'package.json');
  return posix.matchesGlob(manifestIn(folder), manifestIn(pattern.replace(/^!/, '')));
}
