import { lstat, readdir, readFile, realpath, rmdir, unlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { BundleMountHost } from '@muster/core/interfaces/bundle-store';
import { Mutex } from '@muster/core/runtime/concurrency';
import { fallbackOnErrorCodes } from '@muster/core/runtime/errors';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { ReconcileLoop } from '@muster/core/runtime/reconcile-loop';
import { recordFile } from '@muster/host/state-files/state-file';
import type { StateFile } from '@muster/host/state-files/state-file';

interface MountPointOptions extends ClockAndLog {
  readonly stateDirectory: string;
  readonly host: Pick<BundleMountHost, 'look' | 'writtenText'>;
  /** The directory with the processes of the machine. */
  readonly proc?: string;
}

interface MountPoint {
  readonly path: string;
  /** The units that mount files there or below. */
  readonly units: readonly string[];
}

/** After `note`, the agent has this long to write the unit's file. */
const graceMs = 60_000;
const resyncMs = 30_000;

/**
 * Removes the empty mount points that systemd has created for `Files=`, once their units have left.
 * Only a path that was missing before such a unit came counts as created.
 */
export class MountPointCleaner {
  readonly #options: MountPointOptions;
  readonly #file: StateFile<{ points: readonly MountPoint[] }>;
  readonly #mutex = new Mutex();
  readonly #notedAt = new Map<string, number>();
  /** Maps each created path to its units. Null until the file is read. */
  #points: Map<string, Set<string>> | null = null;

  constructor(options: MountPointOptions) {
    this.#options = options;
    this.#file = recordFile(join(options.stateDirectory, 'mount-points.json'), (f) => ({
      points: f
        .objects('points')
        .map((each) => ({ path: each.text('path'), units: each.listOfTexts('units') })),
    }));
  }

  /** Call this with a unit's destinations before its file is written. Never rejects. */
  async note(unit: string, destinations: readonly string[]): Promise<void> {
    const { host, clock, log } = this.#options;
    const noting = this.#update(async (points) => {
      for (const destination of destinations) {
        for (let path = destination; path !== dirname(path); path = dirname(path)) {
          if (!points.has(path) && (await host.look(path)) !== 'creatable') break;
          points.getOrInsertComputed(path, () => new Set()).add(unit);
          this.#notedAt.set(path, clock.monotonic());
        }
      }
    });
    await noting.catch((err: unknown) => log.warn({ err, unit }, 'cannot record a mount point'));
  }

  /** Never rejects. */
  run(signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#options;
    const onFailure = (err: unknown) => log.warn({ err }, 'cannot remove unused mount points');
    return new ReconcileLoop({ clock, pass: () => this.pass(), resyncMs, onFailure }).run(signal);
  }

  pass(): Promise<void> {
    const { host, clock, log, proc = '/proc' } = this.#options;
    return this.#update(async (points) => {
      const unused: string[] = [];
      for (const [path, units] of points) {
        // After a boot, no unit has its file yet.
        if (
          clock.monotonic() - this.#notedAt.getOrInsertComputed(path, () => clock.monotonic()) <
          graceMs
        )
          continue;
        for (const unit of units) if (host.writtenText(unit) === null) units.delete(unit);
        if (units.size === 0) unused.push(path);
      }
      if (unused.length === 0) return;
      const mounted = [...(await mountPointsOfProcesses(proc))];
      // In this order, a folder comes after what it contains.
      for (const path of unused.sort().reverse()) {
        // The removal would detach the mount. A process with its own root sees a shorter path.
        if (mounted.some((each) => each.startsWith(`${path}/`) || path.endsWith(each))) continue;
        await removeIfEmpty(path).catch((err: unknown) => {
          log.warn({ err, path }, 'cannot remove an unused mount point');
        });
        points.delete(path);
        this.#notedAt.delete(path);
      }
    });
  }

  #update(change: (points: Map<string, Set<string>>) => Promise<void>): Promise<void> {
    return this.#mutex.run(async () => {
      const saved = this.#points === null ? await this.#file.loadOr(() => null) : null;
      const points = (this.#points ??= new Map(
        saved?.points.map(({ path, units }) => [path, new Set(units)]),
      ));
      const list = () => [...points].map(([path, units]) => ({ path, units: [...units] }));
      const before = JSON.stringify(list());
      await change(points);
      if (JSON.stringify(list()) !== before) await this.#file.save({ points: list() });
    });
  }
}

/** A process may have ended, be a zombie, or belong to another user. @see proc_pid_mountinfo(5) */
async function mountPointsOfProcesses(proc: string): Promise<Set<string>> {
  const noneIfGone = fallbackOnErrorCodes(['ENOENT', 'ESRCH', 'EINVAL', 'EACCES', 'EPERM'], '');
  const found = new Set<string>();
  for (const pid of (await readdir(proc)).filter((name) => /^\d+$/.test(name))) {
    const text = await readFile(join(proc, pid, 'mountinfo'), 'utf8').catch(noneIfGone);
    for (const line of text.split('\n')) {
      const escaped = line.split(' ')[4];
      if (escaped === undefined) continue;
      found.add(escaped.replace(/\\(\d{3})/g, (_, code) => String.fromCharCode(parseInt(code, 8))));
    }
  }
  return found;
}

async function removeIfEmpty(path: string): Promise<void> {
  // Someone may have replaced a part of the path with a link, which root must not follow.
  if ((await realpath(path).catch(fallbackOnErrorCodes(['ENOENT', 'ENOTDIR'], ''))) !== path)
    return;
  const stats = await lstat(path);
  if (stats.isDirectory()) await rmdir(path).catch(fallbackOnErrorCodes(['ENOTEMPTY'], undefined));
  else if (stats.isFile() && stats.size === 0) await unlink(path);
}
