import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

/** The files of the repository, with paths from its root. */
export interface Checkout {
  readonly files: readonly string[];
  readonly read: (file: string) => string;
}

const generatedFolders = new Set(['.git', 'node_modules', 'dist', 'test-results']);

/** It does not ask git, because the checks also run in an unpacked archive. */
export function openCheckout(root: string): Checkout {
  const filesBelow = (folder: string): string[] =>
    readdirSync(join(root, folder), { withFileTypes: true })
      .filter(({ name }) => !generatedFolders.has(name))
      .flatMap((entry) => {
        const path = join(folder, entry.name);
        return entry.isDirectory() ? filesBelow(path) : [path];
      });
  return { files: filesBelow('.').sort(), read: (file) => readFileSync(join(root, file), 'utf8') };
}

/** Returns the files that differ from the last common commit with `base`, including new and deleted ones. */
export function changedFiles(base: string): string[] {
  const git = (...args: string[]) => execFileSync('git', args, { encoding: 'utf8', stdio: 'pipe' });
  let start: string;
  try {
    start = git('merge-base', '--end-of-options', base, 'HEAD').trim();
  } catch (cause) {
    const remedy = 'name the revision to compare with, as in --changed=main';
    throw new Error(`git finds no common commit with '${base}'; ${remedy}`, { cause });
  }
  const changed = git('diff', '--name-only', '--no-renames', '-z', start, '--');
  const added = git('ls-files', '--others', '--exclude-standard', '-z');
  return (changed + added).split('\0').filter((file) => file !== '');
}
