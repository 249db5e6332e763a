import { Mutex } from '@muster/core';
import type { ClockAndLog } from '@muster/core';
import { actOnFolder, findCacheFolders } from './cache-folders.ts';
import type { CacheFolder, CacheRoots } from './cache-folders.ts';

export interface MachineCache extends Omit<CacheFolder, 'usedAt'> {
  /** Null if it could not be measured. */
  readonly bytes: number | null;
  readonly isInUse: boolean;
}

export interface MachineCachesOptions extends ClockAndLog {
  readonly roots: CacheRoots;
}

/** Owns what this machine keeps only to save time. It never removes a cache that is in use. */
export class MachineCaches {
  readonly #options: MachineCachesOptions;
  readonly #turns = new Mutex();
  /** A folder is walked again only after it has been used. */
  readonly #sizes = new Map<string, { usedAt: number; bytes: number }>();

  constructor(options: MachineCachesOptions) {
    this.#options = options;
  }

  /** Returns the caches, least recently used first. */
  async list(): Promise<MachineCache[]> {
    const caches: MachineCache[] = [];
    for (const folder of await findCacheFolders(this.#options.roots)) {
      const { kind, project, path } = folder;
      try {
        const bytes = await this.#sizeOf(folder);
        const [state] = await actOnFolder('is-used', folder);
        caches.push({ kind, project, path, bytes, isInUse: state === 'in-use' });
      } catch (err) {
        this.#options.log.warn({ err, path }, 'cannot measure a cache');
        caches.push({ kind, project, path, bytes: null, isInUse: false });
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
      return freed;
    });
  }

  /** Returns the bytes that were freed. A cache that cannot be removed does not keep the others. */
  async #drop(action: 'empty' | 'remove', folder: CacheFolder, reason: string): Promise<number> {
    const { log } = this.#options;
    const { path } = folder;
    try {
      const before = await this.#sizeOf(folder);
      const [reply] = await actOnFolder(action, folder);
      if (reply !== 'done') return 0;
      this.#sizes.delete(path);
      const bytes = Math.max(0, before - (action === 'empty' ? await this.#sizeOf(folder) : 0));
      if (bytes > 0) log.info({ path, bytes, reason }, 'removed a cache');
      return bytes;
    } catch (err) {
      log.warn({ err, path }, 'cannot remove a cache now');
      return 0;
    }
  }

  async #sizeOf(folder: CacheFolder): Promise<number> {
    const { path, usedAt } = folder;
    const known = this.#sizes.get(path);
    if (known?.usedAt === usedAt) return known.bytes;
    const [state, size] = await actOnFolder('measure', folder);
    const bytes = Number(size) || 0;
    if (state === 'unused') this.#sizes.set(path, { usedAt, bytes });
    return bytes;
  }
}
