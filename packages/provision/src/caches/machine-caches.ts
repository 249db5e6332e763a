import { nowForExpiry } from '@muster/core/runtime/clock';
import { Mutex } from '@muster/core/runtime/concurrency';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { runPeriodically } from '@muster/core/runtime/periodic';
import { untilAborted } from '@muster/core/runtime/signals';
import { actOnFolder, findCacheFolders, isEmptyFolder } from './cache-folders.ts';
import type { CacheFolder, CacheRoots } from './cache-folders.ts';

export interface MachineCache extends Omit<CacheFolder, 'usedAt'> {
  /** Null if it could not be measured. */
  readonly bytes: number | null;
  readonly isInUse: boolean;
}

/** The part of a pool's disk quota that the disk images of its previews do not use. */
export interface PreviewRoom {
  readonly pool: string;
  readonly bytes: number;
}

export interface MachineCachesOptions extends ClockAndLog {
  readonly roots: CacheRoots;
  readonly diskOf: (path: string) => Promise<{ bytes: number; freeBytes: number }>;
  /** Returns what should stay free on a disk of this size. */
  readonly reserveBytes: (diskBytes: number) => number;
  /** Asks etcd itself. Throws if it cannot tell. */
  readonly projectExists: (project: string) => Promise<boolean>;
  /** Has an entry for each of these projects that is a preview with a quota for the disk. */
  readonly previewRooms: (projects: readonly string[]) => Promise<ReadonlyMap<string, PreviewRoom>>;
  /** Removes the images that no unit needs now, or only those whose bundle is gone as well. */
  readonly removeImages: (which: 'unused' | 'expired') => Promise<void>;
}

const minuteMs = 60_000;
const maxUnusedMs = 14 * 24 * 60 * minuteMs;
/** A project does not exist until its first build has succeeded, and its author may be fixing that. */
const firstBuildMs = 60 * minuteMs;
/** The part of their disk that all caches together may take. */
const maxShare = 0.2;
/** With less free space, builder.sh does not build. */
const builderReserveBytes = 512 * 1024 ** 2;

/** When a chore is done, in rounds since musterd started. A round begins a minute after the last. */
interface Schedule {
  readonly firstRound: number;
  readonly everyRounds: number;
}

const trimSchedule: Schedule = { firstRound: 10, everyRounds: 10 };
const expiredImagesSchedule: Schedule = { firstRound: 10, everyRounds: 6 * 60 };

function isScheduled({ firstRound, everyRounds }: Schedule, round: number): boolean {
  return round >= firstRound && (round - firstRound) % everyRounds === 0;
}

/** Owns what this machine keeps only to save time. It never removes a cache that is in use. */
export class MachineCaches {
  readonly #options: MachineCachesOptions;
  readonly #turns = new Mutex();
  /** A folder is walked again only after it has been used. */
  readonly #sizes = new Map<string, { usedAt: number; bytes: number }>();

  /** The projects with a cache that existed at the last look. */
  #existing = new Set<string>();

  constructor(options: MachineCachesOptions) {
    this.#options = options;
  }

  /** Keeps the caches within their bounds. Resolves as soon as the signal aborts. Never rejects. */
  run(signal: AbortSignal): Promise<void> {
    return Promise.race([this.#loop(signal), untilAborted(signal)]);
  }

  /** Returns the caches, least recently used first. */
  async list(): Promise<MachineCache[]> {
    const caches: MachineCache[] = [];
    for (const folder of await findCacheFolders(this.#options.roots)) {
      const { kind, project, path } = folder;
      let isInUse = false;
      try {
        isInUse = (await actOnFolder('is-used', folder))[0] === 'in-use';
        caches.push({ kind, project, path, bytes: await this.#sizeOf(folder), isInUse });
      } catch (err) {
        this.#options.log.warn({ err, path }, 'cannot measure a cache');
        caches.push({ kind, project, path, bytes: null, isInUse });
      }
    }
    return caches;
  }

  /**
   * Empties the caches, least recently used first, and then removes unused images.
   * @param isEnough - is asked before each removal. Without it, all that is not in use goes.
   * @returns the bytes that were freed
   */
  free(isEnough = () => Promise.resolve(false)): Promise<number> {
    return this.#turns.run(async () => {
      let freed = 0;
      for (const folder of await findCacheFolders(this.#options.roots)) {
        if (await isEnough()) return freed;
        freed += await this.#drop('empty', folder, 'the space is needed');
      }
      return (await isEnough()) ? freed : freed + (await this.#removeUnusedImages());
    });
  }

  async #loop(signal: AbortSignal): Promise<void> {
    const { clock, log, removeImages } = this.#options;
    let round = 0;
    const period = { clock, everyMs: minuteMs, firstAfterMs: minuteMs, signal };
    await runPeriodically(period, async () => {
      round += 1;
      // An outage of etcd is logged elsewhere.
      await this.#removeOrphans().catch((err: unknown) => {
        log.debug({ err }, 'cannot tell which caches have a project');
      });
      const failed = (err: unknown): void => log.warn({ err }, 'cannot trim the caches now');
      if (isScheduled(trimSchedule, round)) await this.#trim().catch(failed);
      if (isScheduled(expiredImagesSchedule, round)) await removeImages('expired').catch(failed);
    });
  }

  /** It waits for etcd outside of `#turns`, so that an outage cannot hold up `free`. */
  async #removeOrphans(): Promise<void> {
    const { roots, projectExists, clock } = this.#options;
    const existing = new Set<string>();
    for (const folder of await findCacheFolders(roots)) {
      const { project, usedAt } = folder;
      if (project === null) continue;
      const isDue = this.#existing.has(project) || nowForExpiry(clock) - usedAt >= firstBuildMs;
      if (await projectExists(project)) existing.add(project);
      else if (isDue || (await isEmptyFolder(folder)))
        await this.#turns.run(() => this.#drop('remove', folder, 'its project does not exist'));
    }
    this.#existing = existing;
  }

  async #trim(): Promise<void> {
    const { roots, previewRooms, clock } = this.#options;
    const folders = await findCacheFolders(roots);
    for (const path of this.#sizes.keys())
      if (!folders.some((folder) => folder.path === path)) this.#sizes.delete(path);
    const now = nowForExpiry(clock);
    const isOld = ({ usedAt }: CacheFolder): boolean => now - usedAt >= maxUnusedMs;
    const recent = folders.filter((folder) => !isOld(folder));
    await this.#turns.run(async () => {
      for (const folder of folders.filter(isOld)) await this.#drop('remove', folder, 'it is old');
      await this.#shrink(recent, (folder, total) => this.#whyTooLarge(folder, total));
    });

    const projects = recent.flatMap(({ project }) => project ?? []);
    if (projects.length === 0) return;
    const rooms = await previewRooms(projects);
    for (const [pool, bytes] of new Map([...rooms.values()].map((it) => [it.pool, it.bytes]))) {
      const ofPool = recent.filter(({ project }) => rooms.get(project ?? '')?.pool === pool);
      const why = (_: CacheFolder, total: number) => (total > bytes ? `${pool} is full` : null);
      await this.#turns.run(() => this.#shrink(ofPool, why));
    }
  }

  async #whyTooLarge({ path }: CacheFolder, total: number): Promise<string | null> {
    const { diskOf, reserveBytes } = this.#options;
    const { bytes, freeBytes } = await diskOf(path);
    if (freeBytes < Math.max(reserveBytes(bytes), builderReserveBytes))
      return 'the space is needed';
    return total > bytes * maxShare ? 'the caches are too large' : null;
  }

  /** Empties each of the folders for which `why` has a reason, given the size of all that are left. */
  async #shrink(
    folders: readonly CacheFolder[],
    why: (folder: CacheFolder, total: number) => Promise<string | null> | string | null,
  ): Promise<void> {
    let total = 0;
    for (const folder of folders) total += await this.#knownSizeOf(folder);
    for (const folder of folders) {
      const reason = await why(folder, total);
      if (reason !== null) total -= await this.#drop('empty', folder, reason);
    }
  }

  /** Images share layers, so only the disk can tell how much their removal has freed. */
  async #removeUnusedImages(): Promise<number> {
    const { roots, diskOf, removeImages, log } = this.#options;
    const freeBytes = async (): Promise<number> =>
      (await diskOf('/var/lib/containers').catch(() => diskOf(roots.state))).freeBytes;
    const before = await freeBytes();
    await removeImages('unused').catch((err: unknown) => {
      log.warn({ err }, 'cannot remove unused images now');
    });
    return Math.max(0, (await freeBytes()) - before);
  }

  /** Returns the bytes that were freed. A cache that cannot be removed does not keep the others. */
  async #drop(action: 'empty' | 'remove', folder: CacheFolder, reason: string): Promise<number> {
    const { log } = this.#options;
    const { path } = folder;
    try {
      const before = await this.#knownSizeOf(folder);
      const [reply] = await actOnFolder(action, folder);
      if (reply !== 'done') return 0;
      this.#sizes.delete(path);
      const after = action === 'empty' ? await this.#knownSizeOf(folder) : 0;
      const bytes = Math.max(0, before - after);
      if (bytes > 0) log.info({ path, bytes, reason }, 'removed a cache');
      return bytes;
    } catch (err) {
      log.warn({ err, path }, 'cannot remove a cache now');
      return 0;
    }
  }

  /** A cache that cannot be measured can still be removed, and does not keep the others. */
  #knownSizeOf(folder: CacheFolder): Promise<number> {
    return this.#sizeOf(folder).catch(() => 0);
  }

  async #sizeOf(folder: CacheFolder): Promise<number> {
    const { path, usedAt } = folder;
    const known = this.#sizes.get(path);
    if (known?.usedAt === usedAt) return known.bytes;
    const [state, size = ''] = await actOnFolder('measure', folder);
    if (!/^\d+$/.test(size)) throw new Error(`du has printed no size for ${path}`);
    const bytes = Number(size);
    if (state === 'unused') this.#sizes.set(path, { usedAt, bytes });
    return bytes;
  }
}
