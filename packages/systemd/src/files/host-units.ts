import { lstatSync, readdirSync, readlinkSync, statSync } from 'node:fs';
import { templateOf } from '../dbus/unit-names.ts';

/** Returns the load path without muster's directory, which may appear there under another path. */
export function foreignDirectories(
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
 * Returns a sentence that says why muster cannot use this unit name here. null: it can.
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
      if (lstatSync(path, { throwIfNoEntry: false }) !== undefined) return describe(path, name);
    }
  }
  return null;
}

/** From this many questions on, listing the directories is cheaper than looking for each name. */
const minBatch = 5;
const batches = new WeakMap<readonly string[], { size: number; names: Set<string> | null }>();

/**
 * Returns all names in the directories while many units are handled at once, and else null. The
 * names are forgotten before the process waits for anything.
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
  try {
    const existing = directories.filter(
      (path) => statSync(path, { throwIfNoEntry: false }) !== undefined,
    );
    return new Set(existing.flatMap((path) => readdirSync(path)));
  } catch {
    // A directory that cannot be listed may still answer for single names.
    return null;
  }
}

/** Returns a sentence that says which file of the host has this name. */
export function describe(path: string, name: string): string {
  if (isMask(path)) return `${name} is masked on this machine by ${path}`;
  return path.endsWith(`/${name}`)
    ? `this machine has a unit ${name} of its own: ${path}; give yours another name`
    : `this machine has the template of ${name} of its own: ${path}; give yours another name`;
}

/** systemd treats a link to /dev/null and an empty file as a mask. */
function isMask(path: string): boolean {
  const found = lstatSync(path, { throwIfNoEntry: false });
  if (found === undefined) return false;
  if (found.isSymbolicLink()) return readlinkSync(path) === '/dev/null';
  return found.isFile() && found.size === 0;
}
