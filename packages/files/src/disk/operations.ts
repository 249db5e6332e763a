import type * as Fs from 'node:fs';
import type { ManifestEntry } from '@muster/core/files/manifest';

/** A byte range of a file. The slices of one call follow each other in the shared buffer. */
export interface FileSlice {
  readonly path: string;
  readonly offset: number;
  readonly length: number;
}

export interface FileSliceWrite extends FileSlice {
  /** Set on the last slice: the file is then synced and renamed to `path`. `time` is in seconds. */
  readonly finish?: { readonly path: string; readonly mode: number; readonly time: number };
}

/** A file, folder or symlink to create at an absolute path. A file is a hard link to `target`. */
export interface FsEntryToCreate {
  readonly type: ManifestEntry['type'];
  readonly path: string;
  readonly target: string;
}

/** Sets a file's mtime to `time` in seconds, but at least a second after that of `replaced`. */
export interface MtimeUpdate {
  readonly path: string;
  readonly time: number;
  readonly replaced: string | null;
}

export type DiskOperations = ReturnType<typeof createDiskOperations>;

/**
 * The calls of the worker thread. No call keeps a file open, so the thread can end between any two.
 *
 * The thread gets the text of this function, which therefore may use only its arguments and the
 * globals. That way it is the same from sources, in a bundle and in the single executable.
 * That rules out `using`, which the bundler turns into calls of its own helpers.
 */
export function createDiskOperations(fs: typeof Fs, buffer: Uint8Array) {
  const { O_CREAT, O_EXCL, O_NOFOLLOW, O_NONBLOCK, O_RDONLY, O_WRONLY } = fs.constants;
  /** Large files are synced this often, because etcd's syncs would wait behind unwritten data. */
  const syncEveryBytes = 32 * 1024 ** 2;
  const damageCodes = ['ENOENT', 'ENOTDIR', 'ELOOP', 'ENXIO', 'EIO', 'EBADMSG', 'EUCLEAN'];
  let lastSync: Promise<unknown> = Promise.resolve();

  const hasCode = (error: unknown, codes: readonly string[]): boolean =>
    error instanceof Error && 'code' in error && codes.includes(String(error.code));

  function unless<T>(codes: readonly string[], act: () => T): T | undefined {
    try {
      return act();
    } catch (error) {
      if (hasCode(error, codes)) return undefined;
      throw error;
    }
  }

  function withFile<T>(path: string, flags: number, act: (fd: number) => T): T {
    const fd = fs.openSync(path, flags | O_NOFOLLOW | O_NONBLOCK, 0o600);
    try {
      return act(fd);
    } finally {
      fs.closeSync(fd);
    }
  }

  /**
   * Lets `prepare` open files and choose which to sync. Parallel syncs share disk flushes, which is
   * much faster. Only three run at once, which leaves one of Node's four threads to musterd.
   */
  function withSync(
    prepare: (open: (path: string, flags: number) => number, sync: (fd: number) => void) => void,
  ): Promise<void> {
    const result = lastSync.then(async () => {
      const opened: number[] = [];
      const unsynced: number[] = [];
      const queue = unsynced.values();
      const open = (path: string, flags: number): number => {
        const fd = fs.openSync(path, flags | O_NOFOLLOW | O_NONBLOCK, 0o600);
        opened.push(fd);
        return fd;
      };
      const syncRest = async (): Promise<void> => {
        for (const fd of queue) {
          const error = await new Promise<Error | null>((resolve) => fs.fsync(fd, resolve));
          if (error !== null) throw error;
        }
      };
      try {
        prepare(open, (fd) => unsynced.push(fd));
        const results = await Promise.allSettled([syncRest(), syncRest(), syncRest()]);
        for (const each of results) if (each.status === 'rejected') throw each.reason;
      } finally {
        for (const fd of opened) fs.closeSync(fd);
      }
    });
    lastSync = result.catch(() => undefined);
    return result;
  }

  const statOf = (path: string): Fs.Stats | undefined =>
    unless(damageCodes, () => fs.lstatSync(path, { throwIfNoEntry: false }));

  function isInPlace({ type, path, target }: FsEntryToCreate): boolean {
    const stats = statOf(path);
    if (type === 'folder') return stats?.isDirectory() === true;
    if (type === 'file') return stats?.isFile() === true;
    return stats?.isSymbolicLink() === true && fs.readlinkSync(path) === target;
  }

  function create({ type, path, target }: FsEntryToCreate): void {
    if (type === 'file') return fs.linkSync(target, path);
    if (type === 'link') return fs.symlinkSync(target, path);
    fs.mkdirSync(path);
    // The folder is writable for its owner, because otherwise only root could remove it.
    fs.chmodSync(path, 0o755);
  }

  /** Replaces an entry. A file is replaced atomically, so that a running unit always finds one. */
  function replace(entry: FsEntryToCreate, spare: string): void {
    // Another repair may have made the folder meanwhile.
    if (entry.type !== 'file' && isInPlace(entry)) return;
    if (entry.type !== 'file' || statOf(entry.path)?.isDirectory() === true) {
      fs.rmSync(entry.path, { recursive: true, force: true });
      return create(entry);
    }
    create({ ...entry, path: spare });
    fs.renameSync(spare, entry.path);
    // `rename` leaves both names in place if they are hard links to the same file.
    fs.rmSync(spare, { force: true });
  }

  /** Calls `act` for each entry of a folder, and yields to other calls now and then. */
  async function eachIn(path: string, act: (entry: Fs.Dirent) => Promise<void> | void) {
    const folder = unless(['ENOENT'], () => fs.opendirSync(path));
    if (folder === undefined) return;
    try {
      for (let count = 0, entry = folder.readSync(); entry !== null; entry = folder.readSync()) {
        if (count++ % 500 === 0) await new Promise((resolve) => setImmediate(resolve));
        await act(entry);
      }
    } finally {
      folder.closeSync();
    }
  }

  async function removeTree(path: string, isFolder: boolean): Promise<void> {
    if (!isFolder) return unless(['ENOENT'], () => fs.unlinkSync(path));
    await eachIn(path, (entry) => removeTree(`${path}/${entry.name}`, entry.isDirectory()));
    // `rmSync` also removes the names that are not UTF-8, which the loop above cannot address.
    unless(['ENOENT'], () => fs.rmSync(path, { recursive: true }));
  }

  return {
    /** Returns the size of each file, or -1 if there is none. */
    sizes: (paths: readonly string[]): number[] =>
      paths.map((path) => {
        const stats = statOf(path);
        return stats?.isFile() === true ? stats.size : -1;
      }),

    /** Returns the inode number of each path, or null if it is missing or unreadable. */
    inodes: (paths: readonly string[]): (bigint | null)[] =>
      paths.map(
        (path) => unless(damageCodes, () => fs.lstatSync(path, { bigint: true }).ino) ?? null,
      ),

    areInPlace: (entries: readonly FsEntryToCreate[]): boolean[] => entries.map(isInPlace),

    /** Reads slices into the buffer. Returns for each whether it worked and the size fit. */
    read(parts: readonly (FileSlice & { readonly size: number })[]): boolean[] {
      let at = 0;
      return parts.map(({ path, offset, length, size }) => {
        const into = buffer.subarray(at, (at += length));
        const readPart = (fd: number): boolean => {
          const stats = fs.fstatSync(fd);
          if (!stats.isFile() || stats.size !== size) return false;
          for (let done = 0, count = 0; done < length; done += count) {
            count = fs.readSync(fd, into, done, length - done, offset + done);
            if (count === 0) return false;
          }
          return true;
        };
        return unless(damageCodes, () => withFile(path, O_RDONLY, readPart)) === true;
      });
    },

    /** Writes slices of different files. After a failure, their temporary files are removed. */
    async write(parts: readonly FileSliceWrite[]): Promise<void> {
      try {
        await withSync((open, sync) => {
          let at = 0;
          for (const { path, offset, length, finish } of parts) {
            const fd = open(path, offset === 0 ? O_WRONLY | O_CREAT | O_EXCL : O_WRONLY);
            for (let done = 0; done < length;) {
              done += fs.writeSync(fd, buffer, at + done, length - done, offset + done);
            }
            at += length;
            if (finish !== undefined) {
              fs.fchmodSync(fd, finish.mode);
              fs.futimesSync(fd, finish.time, finish.time);
            }
            if (finish !== undefined || (offset % syncEveryBytes) + length >= syncEveryBytes)
              sync(fd);
          }
        });
        for (const { path, finish } of parts) if (finish) fs.renameSync(path, finish.path);
      } catch (error) {
        for (const { path } of parts) fs.rmSync(path, { force: true });
        throw error;
      }
    },

    /**
     * Creates entries and returns how many. It stops at a file whose object is missing or has too
     * many hard links.
     * @param spare - a free temporary name, if the entries replace what is at their paths
     */
    place(entries: readonly FsEntryToCreate[], spare: string | null): number {
      for (const [index, entry] of entries.entries()) {
        try {
          if (spare === null) create(entry);
          else replace(entry, spare);
        } catch (error) {
          if (entry.type === 'file' && hasCode(error, ['EMLINK', 'ENOENT'])) return index;
          throw error;
        }
      }
      return entries.length;
    },

    touch(files: readonly MtimeUpdate[]): void {
      for (const { path, time, replaced } of files) {
        const oldMs = replaced === null ? 0 : (statOf(replaced)?.mtimeMs ?? 0);
        const newer = Math.max(time, Math.floor(oldMs / 1_000) + 1);
        // Errors are ignored, because a read-only or full disk must not keep a unit from starting.
        unless([...damageCodes, 'EROFS', 'ENOSPC'], () => fs.lutimesSync(path, newer, newer));
      }
    },

    /** Creates those of the folders that are missing. */
    makeFolders(paths: readonly string[]): void {
      for (const path of paths) {
        if (fs.mkdirSync(path, { recursive: true }) === undefined) continue;
        fs.chmodSync(path, 0o755);
        withFile(`${path}/..`, O_RDONLY, fs.fsyncSync);
      }
    },

    syncFolders: (paths: readonly string[]): Promise<void> =>
      withSync((open, sync) => paths.forEach((path) => sync(open(path, O_RDONLY)))),

    /** Removes a file or a folder, and follows no link. */
    remove: (path: string): Promise<void> => removeTree(path, statOf(path)?.isDirectory() === true),

    /**
     * Removes objects that no bundle links to. Unlinking sets the ctime, which shows since when.
     */
    prune(folder: string, unusedMs: number, keptNames: ReadonlySet<string>): Promise<void> {
      const limit = unusedMs === 0 ? Infinity : Date.now() - unusedMs;
      return eachIn(folder, ({ name }) => {
        const stats = keptNames.has(name) ? undefined : statOf(`${folder}/${name}`);
        if (stats?.nlink !== 1 || stats.ctimeMs > limit) return;
        fs.rmSync(`${folder}/${name}`, { recursive: true, force: true });
      });
    },
  };
}
