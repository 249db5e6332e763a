import { posix } from 'node:path';
import { formatBytes } from '@muster/core/text/quantities';
import type {
  DirectoryEntry,
  FileSystemReader,
  LinkTarget,
} from '@muster/project-files/directory/file-tree';
import type { Git } from './git.ts';

export interface GitTreeEntry {
  readonly path: string;
  readonly type: 'file' | 'directory' | 'link' | 'submodule';
  readonly id: string;
  readonly size: number;
  readonly isExecutable: boolean;
  /** Null for the root of the repository. */
  readonly parent: GitTreeEntry | null;
  /** Null for anything but a directory, because an empty Map per file would waste memory. */
  readonly children: Map<string, GitTreeEntry> | null;
}

const typeByMode: Readonly<Record<string, GitTreeEntry['type']>> = {
  '040000': 'directory',
  '120000': 'link',
  '160000': 'submodule',
};
/** The limits of Linux for nested symbolic links, and for the length of a link's target. */
const maxLinks = 40;
export const maxSymlinkTargetBytes = 4096;
/** Limits for prefetching small neighbouring files, which saves git calls of 3 ms each. */
const nearby = { bytes: 8192, files: 20_000 };
const lfsPointer = 'version https://git-lfs.github.com/spec/';

/** The files of a commit. Links are followed within it, so that no file of this machine is read. */
export class GitCommitFiles implements FileSystemReader {
  readonly #top: GitTreeEntry = {
    path: '.',
    type: 'directory',
    id: '',
    size: 0,
    isExecutable: false,
    parent: null,
    children: new Map(),
  };
  readonly #blobs = new Map<string, Buffer>();
  /** The small files that can still be prefetched, by directory. */
  readonly #unfetched = new Map<GitTreeEntry | null, GitTreeEntry[]>();
  readonly #git: Git;

  /** @param listing - the output of `git ls-tree -r -t -l -z` */
  constructor(listing: string, git: Git) {
    this.#git = git;
    const directories = new Map([['.', this.#top]]);
    for (const line of listing.split('\0')) {
      const [, mode = '', id = '', size, path] = /^(\d+) \w+ (\w+) +(\S+)\t(.+)$/s.exec(line) ?? [];
      const parent = directories.get(posix.dirname(path ?? ''));
      if (path === undefined || parent === undefined) continue;
      const entry = {
        path,
        type: typeByMode[mode] ?? 'file',
        id,
        size: Number(size),
        isExecutable: mode === '100755',
        parent,
        children: typeByMode[mode] === 'directory' ? new Map() : null,
      };
      parent.children?.set(posix.basename(path), entry);
      if (entry.type === 'directory') directories.set(path, entry);
    }
  }

  list(directory: string): readonly DirectoryEntry[] {
    return [...(this.#find(directory, 'directory').children ?? [])].map(([name, { type }]) => {
      return { name, type: type === 'submodule' ? 'directory' : type };
    });
  }

  follow(link: string): LinkTarget {
    const entry = this.#find(posix.dirname(link), 'directory').children?.get(posix.basename(link));
    const name = entry === undefined ? '' : posix.basename(this.#targetOf(entry));
    const end = this.resolve(link);
    if (end === 'outside') return { type: 'file', name, isOutside: true };
    if (typeof end === 'string') return { type: end, name, isOutside: false };
    return { type: end.type === 'file' ? 'file' : 'directory', name, isOutside: false };
  }

  read(file: string, maxBytes: number): Uint8Array {
    const content = this.#contentOf(this.#find(file, 'file'), maxBytes);
    if (content.toString('latin1', 0, lfsPointer.length) !== lfsPointer) return content;
    throw new Error('it is stored with Git LFS, which is not fetched');
  }

  #find(path: string, type: 'file' | 'directory'): GitTreeEntry {
    const entry = this.resolve(path);
    if (entry === 'outside') throw new Error('it leads out of the repository');
    if (typeof entry === 'string' || entry.type !== type)
      throw new Error(`the commit has no such ${type}`);
    return entry;
  }

  /** Resolves a path with its links. @throws on a submodule or a loop of links */
  resolve(path: string): GitTreeEntry | 'missing' | 'outside' | 'null-device' {
    if (path.startsWith('/')) return 'outside';
    const parts = path.split('/');
    let [at, links] = [this.#top, 0];
    for (let part = parts.shift(); part !== undefined; part = parts.shift()) {
      if (part === '' || part === '.') continue;
      const next = part === '..' ? at.parent : at.children?.get(part);
      if (next === null) return 'outside';
      if (next === undefined) return 'missing';
      if (next.type === 'submodule')
        throw new Error(`${next.path} is a submodule, which is not fetched`);
      if (next.type !== 'link') {
        at = next;
        continue;
      }
      links += 1;
      if (links > maxLinks) throw new Error('too many levels of symbolic links');
      const target = this.#targetOf(next);
      if (target === '/dev/null' && parts.length === 0) return 'null-device';
      if (target.startsWith('/')) return 'outside';
      parts.unshift(...target.split('/'));
    }
    return at;
  }

  #targetOf(link: GitTreeEntry): string {
    return this.#contentOf(link, maxSymlinkTargetBytes).toString();
  }

  #contentOf({ id, size, parent }: GitTreeEntry, maxBytes: number): Buffer {
    if (size > maxBytes) throw new Error(`larger than ${formatBytes(maxBytes)}`);
    if (!this.#blobs.has(id)) {
      const home = parent?.path.endsWith('.d') === true ? parent.parent : parent;
      const small = this.#unfetched.getOrInsertComputed(home, () => smallFilesNear(home));
      const ids = new Set([id, ...small.splice(0, nearby.files).map((each) => each.id)]);
      for (const [each, content] of this.#git.blobs(ids)) this.#blobs.set(each, content);
    }
    const content = this.#blobs.get(id);
    if (content === undefined) throw new Error(`git does not have the file ${id}`);
    return content;
  }
}

/** Returns the small files of a directory and of its subdirectories. */
function smallFilesNear(directory: GitTreeEntry | null): GitTreeEntry[] {
  return [...(directory?.children?.values() ?? [])]
    .flatMap((each) => [each, ...(each.children?.values() ?? [])])
    .filter(({ size }) => size <= nearby.bytes);
}
