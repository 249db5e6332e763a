import { existsSync } from 'node:fs';
import { dirname, join, posix, relative, resolve, sep } from 'node:path';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import { readIfPresent, readPackageJson } from './application-files.ts';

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

/** Returns null if the folder is not the root of a workspace. build-node.sh reads the same. */
function readMemberPatterns(folder: string): string[] | null {
  const yaml = readIfPresent(join(folder, 'pnpm-workspace.yaml'))?.replace(/(?:^|[ \t])#.*/gm, '');
  const { workspaces } = readPackageJson(folder);
  if (yaml === undefined && !workspaces) return null;

  const list = /^packages:(.*(?:\r?\n(?:[ -].*)?)*)/m.exec(yaml ?? '')?.[1] ?? '';
  const ofPnpm = list.match(/(?:\{.*?\}|[^\s'",[\]])+/g) ?? [];
  const ofOthers: unknown[] = [workspaces, Object(workspaces).packages].flat();
  return [...ofPnpm, ...ofOthers].filter((each) => typeof each === 'string');
}

const globParts: Readonly<Record<string, string>> = {
  '**/': '(?:.*/)?',
  '**': '.*',
  '*': '[^/]*',
  '{': '(?:',
  ',': '|',
  '}': ')',
};

function matches(member: string, pattern: string): boolean {
  const source = posix
    .join(pattern.replace(/^!/, ''), '/')
    .replace(/\*\*\/?|[^\w/]/g, (part) => globParts[part] ?? `\\${part}`);
  return new RegExp(`^${source}$`).test(`${member}/`);
}
