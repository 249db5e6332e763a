import { join, resolve } from 'node:path';
import { tryOrNull } from '@muster/core/runtime/errors';
import { shortList } from '@muster/core/text/first-few';
import { diskFileReader } from './disk-tree.ts';
import { compareByCodeUnit, hasUnitType, musterYamlFileName } from './file-names.ts';
import type { DirectoryEntry, FileSystemReader } from './file-tree.ts';

/** Limits the search, which only serves a hint and must be quick even in a home directory. */
const maxDirectories = 1000;
const shownDirectories = 5;

interface UnitSubdirectory {
  readonly path: string;
  /** Whether it has a muster.yaml, and so is meant to be a project or a layer of its own. */
  readonly hasSettings: boolean;
}

/** Finds unit files below directories. Links, hidden directories and drop-ins are skipped. */
export function subdirectoriesWithUnits(
  directories: readonly string[],
  tree: FileSystemReader = diskFileReader(directories),
): UnitSubdirectory[] {
  const found: UnitSubdirectory[] = [];
  const given = new Set(directories.map((directory) => resolve(directory)));
  const queue = [...directories];
  for (const directory of queue) {
    const entries = entriesOf(directory, tree);
    // Perl's manuals end in .pod too, and a real pod has a container beside it.
    const hasUnits = entries.some(
      ({ name, type }) => type !== 'directory' && hasUnitType(name) && !name.endsWith('.pod'),
    );
    const hasSettings = entries.some(({ name }) => name === musterYamlFileName);
    if (hasUnits && !given.has(resolve(directory))) found.push({ path: directory, hasSettings });
    for (const { name, type } of entries) {
      const path = join(directory, name);
      const isSearched =
        type === 'directory' && !/\.(?:d|wants|requires|upholds)$|^node_modules$/.test(name);
      if (isSearched && !given.has(resolve(path)) && queue.length < maxDirectories)
        queue.push(path);
    }
  }
  return found;
}

/** Returns a hint for the "no unit file" error that names subdirectories with unit files, or ''. */
export function subdirectoryHint(directories: readonly string[], tree: FileSystemReader): string {
  const found = subdirectoriesWithUnits(directories, tree).map(({ path }) => path);
  if (found.length === 0) return '';
  return `; subdirectories are not read, so name one that has unit files: ${shortList(found, shownDirectories)}`;
}

/** Warns of units in subdirectories, which their author may expect to be read, as Quadlet does. */
export function ignoredSubdirectoryWarnings(directories: readonly string[]): string[] {
  const found = subdirectoriesWithUnits(directories)
    .filter(({ hasSettings }) => !hasSettings)
    .map(({ path }) => path);
  if (found.length === 0) return [];
  return [
    `warning: the units in ${shortList(found, shownDirectories)} are not read: name that directory too, or make it a project of its own with "musterctl new" there`,
  ];
}

function entriesOf(directory: string, tree: FileSystemReader): DirectoryEntry[] {
  // A directory that cannot be read is left out of the hint.
  return (tryOrNull(() => tree.list(directory)) ?? [])
    .filter(({ name }) => !name.startsWith('.'))
    .sort((a, b) => compareByCodeUnit(a.name, b.name));
}
