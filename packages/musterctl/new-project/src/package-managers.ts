import { existsSync } from 'node:fs';
import { posix } from 'node:path';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import { readPackageJson } from './application-files.ts';

// build-node.sh chooses the package manager at each build. These are only what `new` must know.

const lockFiles = new Map([
  ['package-lock.json', 'npm'],
  ['npm-shrinkwrap.json', 'npm'],
  ['pnpm-lock.yaml', 'pnpm'],
  ['yarn.lock', 'yarn'],
  ['bun.lock', 'bun'],
  ['bun.lockb', 'bun'],
]);
const otherLockFiles = ['deno.lock', 'vlt-lock.json', 'aube-lock.yaml', 'shrinkwrap.yaml'];

function lockedManagers(top: string): string[] {
  return [...lockFiles].filter(([file]) => existsSync(`${top}/${file}`)).map(([, name]) => name);
}

/**
 * Refuses what the build would refuse later.
 * @param top - the folder of the lock file
 */
export function assertKnownManager(top: string): void {
  const other = otherLockFiles
    .map((file) => posix.join(top, file))
    .find((path) => existsSync(path));
  if (other !== undefined && lockedManagers(top).length === 0) {
    throw new CommandFailedError(
      `a build cannot read ${other}, and would install other versions than you have tested: commit a lock file of npm, pnpm, Yarn or Bun, or use a Dockerfile`,
    );
  }

  const { packageManager } = readPackageJson(top);
  if (
    typeof packageManager === 'string' &&
    !/^(?:npm|pnpm|yarn|bun|)(?:@|$)/.test(packageManager)
  ) {
    throw new CommandFailedError(
      `${posix.join(top, 'package.json')} asks for ${JSON.stringify(packageManager)}, but a build knows only npm, pnpm, Yarn and Bun: name one of them, or use a Dockerfile`,
    );
  }
}

/** Returns the package managers other than npm that simple commands need in a unit. */
export function managersCalledBy(steps: readonly string[], top: string): string[] {
  const words = steps.flatMap((step) => step.split(/[\s'"():]+/));
  const programs = words.map((word) => ({ bunx: 'bun', pnpx: 'pnpm' })[word] ?? word);
  // These run scripts with the project's own package manager.
  if (words.some((word) => ['turbo', 'lerna', 'nx'].includes(word)))
    programs.push(...lockedManagers(top));
  return ['pnpm', 'yarn', 'bun'].filter((name) => programs.includes(name));
}
