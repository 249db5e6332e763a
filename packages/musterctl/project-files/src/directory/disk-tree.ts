import { existsSync, opendirSync, readlinkSync, realpathSync, statSync } from 'node:fs';
import type { Dirent, Stats } from 'node:fs';
import path from 'node:path';
import { readFileWithLimit } from '../disk/read-file.ts';
import { maxDirectoryEntries } from './file-tree.ts';
import type { DirectoryEntry, FileSystemReader } from './file-tree.ts';

/** Reads from the local disk. Links may point into `directories` and their git repositories. */
export function diskFileReader(directories: readonly string[]): FileSystemReader {
  const real = directories
    .filter((each) => existsSync(each))
    .map((each) => realpathSync.native(each));
  const roots = real.map((each) => findRepositoryRoot(each) ?? each);
  return {
    list,
    follow: (link) => {
      const name = path.basename(readlinkSync(link));
      const stats = statSync(link, { throwIfNoEntry: false });
      if (stats === undefined) return { type: 'missing', name, isOutside: false };
      const target = realpathSync.native(link);
      if (target === '/dev/null') return { type: 'null-device', name, isOutside: false };
      const isOutside = !roots.some((root) => isUnderRoot(root, target));
      return { type: typeOf(stats), name, isOutside };
    },
    read: readFileWithLimit,
  };
}

function list(directory: string): DirectoryEntry[] {
  const entries: DirectoryEntry[] = [];
  using open = opendirSync(directory, { bufferSize: 1024 });
  while (entries.length <= maxDirectoryEntries) {
    const entry = open.readSync();
    if (entry === null) break;
    entries.push({ name: entry.name, type: entry.isSymbolicLink() ? 'link' : typeOf(entry) });
  }
  return entries;
}

function typeOf(entry: Dirent | Stats): 'file' | 'directory' | 'other' {
  if (entry.isFile()) return 'file';
  return entry.isDirectory() ? 'directory' : 'other';
}

/** Finds the root of the git repository around a resolved path, without running git. */
export function findRepositoryRoot(real: string): string | null {
  for (let above = real; ; above = path.dirname(above)) {
    if (existsSync(path.join(above, '.git'))) return above;
    if (above === path.dirname(above)) return null;
  }
}

/** Checks that a file is below `root`. `.git` is excluded, as its config may hold a password. */
export function isUnderRoot(root: string, file: string): boolean {
  const parts = path.relative(root, file).split(path.sep);
  return parts[0] !== '..' && !parts.includes('.git');
}
