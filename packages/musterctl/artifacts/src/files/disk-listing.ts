import {
  closeSync,
  constants,
  lstatSync,
  openSync,
  readdirSync,
  readlinkSync,
  readSync,
  realpathSync,
  statSync,
} from 'node:fs';
import type { Dirent, Stats } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { findRepositoryRoot, isUnderRoot } from '@muster/project-files/directory/disk-tree';
import { describeFsError } from '@muster/project-files/disk/file-problem';
import { readFileWithLimit } from '@muster/project-files/disk/read-file';
import { looksExecutable } from '@muster/files/sources/content-checks';
import {
  emptySourceEntry,
  ignoreFileName,
  isUtf8Name,
  maxIgnoreFileBytes,
  readChunkBytes,
} from '@muster/files/sources/listing';
import type {
  FileSourceEntry,
  FileSourceListing,
  FileSourceLocator,
} from '@muster/files/sources/listing';
import { MissingSourceError, FileSourceError } from './local-bundle.ts';

/** Finds sources on disk. With `isConfined`, they must be inside the unit file's repository. */
export function diskSourceLocator(isConfined: boolean): FileSourceLocator {
  return {
    folderOf: (file) => dirname(realpathSync.native(file)),
    find: (folder, source) => {
      const named = resolve(folder, source);
      const path = realPathOf(named, source);
      const repository = isConfined ? findRepositoryRoot(folder) : null;
      if (repository !== null && !isUnderRoot(repository, path)) {
        throw new FileSourceError(
          `${source} is outside of the git repository ${repository}: move it inside, or name a URL`,
        );
      }
      return { path, listing: listDiskSource(path, named) };
    },
  };
}

function realPathOf(path: string, source: string): string {
  try {
    return realpathSync.native(path);
  } catch (cause) {
    const { code, text } = describeFsError(cause);
    if (code !== 'ENOENT' && code !== 'ENOTDIR') {
      throw new FileSourceError(`${source} cannot be read (${text}): make it readable`);
    }
    throw new MissingSourceError(
      `${source} does not exist (${path}): create it, or correct the path, which begins at the file with this line`,
    );
  }
}

/**
 * Lists a source on disk. All calls are synchronous, because a promise per file would cost more
 * than reading it.
 * @param top - the resolved path of the source
 * @param named - the path as the unit file gives it, which may be a link
 */
export function listDiskSource(top: string, named = top): FileSourceListing {
  const isFolder = statSync(top).isDirectory();
  const full = (path: string): string => (path === '' ? top : `${top}/${path}`);
  return {
    kind: 'disk',
    fileName: isFolder ? null : basename(named),
    rules: () => {
      const file = join(isFolder ? top : dirname(named), ignoreFileName);
      const stats = lstatSync(file, { throwIfNoEntry: false });
      if (stats === undefined) return null;
      // The ignore file must not be a link, just as git does not follow a linked .gitignore.
      if (!stats.isFile()) throw new Error('it is not a regular file');
      return readFileWithLimit(file, maxIgnoreFileBytes);
    },
    *list(isLeftOut) {
      const waiting = [''];
      for (let path = waiting.pop(); path !== undefined; path = waiting.pop()) {
        const { entry, children } = inspect(path, full(path));
        yield entry;
        for (const child of children) {
          const below = path === '' ? child.name : `${path}/${child.name}`;
          if (!isLeftOut(below, child.isDirectory())) waiting.push(below);
        }
      }
    },
    open: async () => (file, buffer) => piecesOf(full(file.path), file.size, buffer),
  };
}

function inspect(
  path: string,
  full: string,
): { entry: FileSourceEntry; children: readonly Dirent[] } {
  // A name that is not UTF-8 cannot be passed back to the OS. `readBundle` rejects it later.
  if (!isUtf8Name(path)) return { entry: emptySourceEntry(path, 'file'), children: [] };
  try {
    const stats = lstatSync(full);
    const children = stats.isDirectory() ? readdirSync(full, { withFileTypes: true }) : [];
    return { entry: describe(path, full, stats), children };
  } catch (cause) {
    const entry = { ...emptySourceEntry(path, 'unreadable'), problem: describeFsError(cause).text };
    return { entry, children: [] };
  }
}

function describe(path: string, full: string, stats: Stats): FileSourceEntry {
  if (stats.isFile()) {
    // As in git, the owner's executable bit counts. Windows has none, so check the content there.
    const isExecutable =
      process.platform === 'win32'
        ? looksExecutable(piecesOf(full, stats.size, Buffer.alloc(4)))
        : (stats.mode & 0o100) !== 0;
    return { path, type: 'file', size: stats.size, isExecutable, target: '', stamp: stats.ctimeMs };
  }
  if (stats.isDirectory()) return emptySourceEntry(path, 'folder');
  if (stats.isSymbolicLink())
    return { ...emptySourceEntry(path, 'link'), target: readlinkSync(full) };
  if (stats.isSocket()) return emptySourceEntry(path, 'socket');
  return emptySourceEntry(path, stats.isFIFO() ? 'named pipe' : 'device');
}

/** Reads a file in chunks. It reads up to one byte beyond `size`, to reveal that it has grown. */
function* piecesOf(file: string, size: number, shared?: Buffer): Generator<Uint8Array> {
  // The flags guard against the file having been replaced by a link or a named pipe.
  const fd = openSync(file, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  try {
    for (let left = size + 1; left > 0;) {
      const wanted = Math.min(left, shared?.length ?? readChunkBytes);
      const buffer = shared ?? Buffer.allocUnsafe(wanted);
      const count = readSync(fd, buffer, 0, wanted, null);
      if (count === 0) return;
      yield buffer.subarray(0, count);
      left -= count;
      if (left === 1 && count < wanted) return;
    }
  } finally {
    closeSync(fd);
  }
}
