import { lstatSync, readdirSync, readlinkSync, statSync } from 'node:fs';
import { tryOrNull } from '@muster/core/runtime/errors';
import { templateOf } from '@muster/core/unit-file/unit-name';

/** Returns the load path without muster's directory, which may appear there under another path. */
export function hostUnitDirectories(
  loadPath: readonly string[],
  ownDirectory: string,
): readonly string[] {
  const own = statSync(ownDirectory);
  return loadPath.filter((directory) => {
    const found = statSync(directory, { throwIfNoEntry: false });
    return found === undefined || found.ino !== own.ino || found.dev !== own.dev;
  });
}

/**
 * Returns a message if the host has a unit or template of this name, otherwise null.
 * @param directories - the host's directories on the load path
 */
export function hostUnitConflict(name: string, directories: readonly string[]): string | null {
  const template = templateOf(name);
  const candidates = template === null ? [name] : [name, template];
  const listed = namesForBatch(directories);
  if (listed !== null && !candidates.some((candidate) => listed.has(candidate))) return null;
  for (const directory of directories) {
    for (const candidate of candidates) {
      const path = `${directory}/${candidate}`;
      if (lstatSync(path, { throwIfNoEntry: false }) !== undefined)
        return describeHostUnitConflict(path, name);
    }
  }
  return null;
}

/** From this many lookups on, listing the directories is cheaper than checking each name. */
const minBatch = 5;
const batches = new WeakMap<readonly string[], { size: number; names: Set<string> | null }>();

/**
 * Returns all names in the directories if many units are looked up in a row, otherwise null. The
 * cached listing is dropped in the next microtask, so it cannot go stale.
 */
function namesForBatch(directories: readonly string[]): ReadonlySet<string> | null {
  const batch = batches.get(directories) ?? { size: 0, names: null };
  batch.size += 1;
  if (batch.size === 1) {
    batches.set(directories, batch);
    queueMicrotask(() => batches.delete(directories));
  }
  if (batch.size === minBatch) batch.names = listNames(directories);
  return batch.names;
}

function listNames(directories: readonly string[]): Set<string> | null {
  const exists = (path: string) => statSync(path, { throwIfNoEntry: false }) !== undefined;
  // After a failure, single lookups are made, which can work in a directory that cannot be listed.
  return tryOrNull(() => new Set(directories.filter(exists).flatMap((path) => readdirSync(path))));
}

/** Returns a sentence that says which file of the host has this name. */
export function describeHostUnitConflict(path: string, name: string): string {
  if (isMask(path)) return `${name} is masked on this machine by ${path}`;
  if (!path.endsWith(`/${name}`))
    return `this machine has the template of ${name} of its own: ${path}; give yours another name`;
  // A package or a generator would bring its file back.
  const adoption = path.startsWith('/etc/')
    ? ', or adopt it without a restart: pin yours here with MachineID=, delete that file, and start yours again'
    : '';
  return `this machine has a unit ${name} of its own: ${path}; give yours another name${adoption}`;
}

/** systemd treats a link to /dev/null and an empty file as a mask. */
function isMask(path: string): boolean {
  const found = lstatSync(path, { throwIfNoEntry: false });
  if (found === undefined) return false;
  if (found.isSymbolicLink()) return readlinkSync(path) === '/dev/null';
  return found.isFile() && found.size === 0;
}
