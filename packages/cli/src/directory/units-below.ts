import { join } from 'node:path';
import { some } from '@muster/core';
import { compareNames, hasType } from './file-names.ts';
import type { FileTree, TreeEntry } from './file-tree.ts';

/** The search is only for a hint, so it must end soon also in a home directory. */
const maxDirectories = 1000;
const shownDirectories = 5;

/**
 * Returns the end of a sentence about directories without units: it names the subdirectories that
 * have some. '' if there are none. Links, hidden directories and those of drop-ins are passed over.
 */
export function unitsBelow(directories: readonly string[], tree: FileTree): string {
  const found: string[] = [];
  const queue = [...directories];
  for (const directory of queue) {
    const entries = entriesOf(directory, tree);
    const hasUnits = entries.some(({ name, type }) => type !== 'directory' && hasType(name));
    if (hasUnits && !directories.includes(directory)) found.push(directory);
    for (const { name, type } of entries) {
      const isSearched =
        type === 'directory' && !/\.(?:d|wants|requires)$|^node_modules$/.test(name);
      if (isSearched && queue.length < maxDirectories) queue.push(join(directory, name));
    }
  }
  if (found.length === 0) return '';
  return `; subdirectories are not read, so name one that has unit files: ${some(found, shownDirectories)}`;
}

function entriesOf(directory: string, tree: FileTree): TreeEntry[] {
  try {
    return tree
      .list(directory)
      .filter(({ name }) => !name.startsWith('.'))
      .sort((a, b) => compareNames(a.name, b.name));
  } catch {
    // A directory that cannot be read is left out of the hint.
    return [];
  }
}
