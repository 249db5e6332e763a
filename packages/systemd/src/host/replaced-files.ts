import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fallbackOnErrorCodes } from '@muster/core/runtime/errors';
import { managerCgroup, unitCgroups } from '../manager/use-meter.ts';
import { unlessMissing } from '../programs/system-errors.ts';

/** A program or library that a process still runs, although it was replaced or removed. */
export interface ReplacedFile {
  readonly pid: number;
  readonly file: string;
}

/** Matches the executable mappings of deleted files in /proc/PID/maps. */
const deletedCode = /^\S+ ..x. \S+ \S+ \d+ +(\/.*) \(deleted\)$/gm;

/** Returns the cgroup directory of each unit of the system. @throws without cgroups v2 */
export function systemUnitCgroups(): ReadonlyMap<string, string> {
  const top = managerCgroup('/sys/fs/cgroup', 'system');
  if (!existsSync(top)) throw new Error('the machine has no cgroups v2');
  return new Map(unitCgroups(top));
}

/**
 * Returns the first replaced file of the host that a process in or below the cgroup runs.
 * @param root - the directory that contains /usr and /opt, for tests
 */
export async function findReplacedFile(cgroup: string, root = ''): Promise<ReplacedFile | null> {
  for (const pid of processesIn(cgroup)) {
    // This read waits for a lock of the process, so it must not block the event loop.
    const reading = readFile(`/proc/${pid}/maps`, 'utf8');
    const maps = await reading.catch(fallbackOnErrorCodes(['ENOENT', 'ESRCH'], ''));
    if (!maps.includes(' (deleted)')) continue;
    for (const [, file = ''] of maps.matchAll(deletedCode))
      if (wasInstalled(file, root) && seesHostFile(pid, file, root)) return { pid, file };
  }
  return null;
}

function* processesIn(cgroup: string): Generator<number> {
  const entries = unlessMissing(() => readdirSync(cgroup, { withFileTypes: true }), 'ENODEV');
  for (const entry of entries ?? []) {
    const path = join(cgroup, entry.name);
    if (entry.isDirectory()) yield* processesIn(path);
    else if (entry.name === 'cgroup.procs') yield* readPids(path);
  }
}

function readPids(path: string): number[] {
  // A threaded cgroup refuses the read, and its parent lists the processes.
  const text = unlessMissing(() => readFileSync(path, 'utf8'), 'ENODEV', 'ENOTSUP') ?? '';
  return text.split('\n').map(Number).filter(Boolean);
}

/**
 * A package's new library often has another file name, so a removed file counts too. Applications
 * in /opt and /usr/local also load temporary files, so there a new file must have taken its place.
 * Mappings from anywhere else are a unit's own data, shared memory or generated code.
 */
function wasInstalled(file: string, root: string): boolean {
  const path = file.startsWith(root) ? file.slice(root.length) : '';
  if (/^\/(?:opt|usr\/local)\//.test(path)) return existsSync(file);
  return /^\/(?:usr|s?bin|lib\w*)\//.test(path);
}

/** Whether the path means the host's file. That holds in a unit's sandbox, but not in a container. */
function seesHostFile(pid: number, file: string, root: string): boolean {
  const top = file.slice(0, file.indexOf('/', root.length + 1));
  const [ours, theirs] = [top, `/proc/${pid}/root${top}`].map((path) =>
    unlessMissing(() => statSync(path), 'ESRCH'),
  );
  return ours != null && ours.dev === theirs?.dev && ours.ino === theirs.ino;
}
