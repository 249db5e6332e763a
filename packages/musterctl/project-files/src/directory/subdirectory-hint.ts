import { join } from 'node:path';
import { shortList, tryOrNull } from '@muster/core';
import { compareByCodeUnit, hasUnitType } from './file-names.ts';
import type { DirectoryEntry, FileSystemReader } from './file-tree.ts';

/** Limits the search, which only serves a hint and must be quick even in a home directory. */
const maxDirectories = 1000;
const shownDirectories = 5;

/**
 * Returns a hint for the "no unit file" error that names subdirectories with unit files, or '' if
 * there are none. Links, hidden directories and drop-in directories are skipped.
 */
export function subdirectoryHint(directories: readonly string[], tree: FileSystemReader): string {
  const found: string[] = [];
  const queue = [...directories];
  for (const directory of queue) {
    const entries = entriesOf(directory, tree);
    const hasUnits = entries.some(({ name, type }) => type !== 'directory' && hasUnitType(name));
    if (hasUnits && !directories.includes(directory)) found.push(directory);
    for (const { name, type } of entries) {
      const isSearched =
        type === 'directory' && !/\.(?:d|wants|requires)$|^node_modules$/.test(name);
      if (isSearched && queue.length < maxDirectories) queue.push(join(directory, name));
    }
  }
  if (found.length === 0) return '';
  return `; subdirectories are not read, so name one that has unit files: ${shortList(found, shownDirectories)}`;
}

function entriesOf(directory: string, tree: FileSystemReader): DirectoryEntry[] {
  // A directory that cannot be read is left out of the hint.
  return (tryOrNull(() => tree.list(directory)) ?? [])
    .filter(({ name }) => !name.startsWith('.'))
    .sort((a, b) => compareByCodeUnit(a.name, b.name));
}
