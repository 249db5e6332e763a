import { posix } from 'node:path';
import { describeFsError } from '@muster/project-files/disk/file-problem';
import {
  emptySourceEntry,
  ignoreFileName,
  maxIgnoreFileBytes,
} from '@muster/files/sources/listing';
import type {
  FileSourceEntry,
  FileSourceListing,
  FileSourceLocator,
} from '@muster/files/sources/listing';
import { MissingSourceError, FileSourceError } from '@muster/artifacts/files/local-bundle';
import { SpoolFile } from '@muster/files/sources/spool';
import { maxSymlinkTargetBytes } from './commit-tree.ts';
import type { GitCommitFiles, GitTreeEntry } from './commit-tree.ts';
import type { Git } from './git.ts';

/** Finds sources in a commit. No file of this machine is read. */
export function commitSourceLocator(
  tree: GitCommitFiles,
  git: Git,
  isUntrusted: boolean,
): FileSourceLocator {
  const spool = new SpoolFile();
  return {
    isUntrusted,
    folderOf: (file) => posix.dirname(find(tree, file, file).path),
    find: (folder, source) => {
      const named = source.startsWith('/') ? source : posix.join(folder, source);
      const top = find(tree, named, source);
      return { path: top.path, listing: commitListing({ tree, git, spool }, top, named) };
    },
  };
}

function find(tree: GitCommitFiles, path: string, source: string): GitTreeEntry {
  let found: ReturnType<GitCommitFiles['resolve']>;
  try {
    found = tree.resolve(path);
  } catch (cause) {
    const reason = describeFsError(cause).text;
    throw new FileSourceError(
      `${source} cannot be read (${reason}): commit its files, or name a URL`,
    );
  }
  if (typeof found === 'object') return found;
  if (found === 'missing') {
    throw new MissingSourceError(`${source} is not in the commit: commit it, or name a URL`);
  }
  throw new FileSourceError(
    `${source} is outside of the git repository: move it inside, or name a URL`,
  );
}

function commitListing(
  { tree, git, spool }: { tree: GitCommitFiles; git: Git; spool: SpoolFile },
  top: GitTreeEntry,
  named: string,
): FileSourceListing {
  const isFolder = top.type === 'directory';
  const entries = new Map([['', top]]);
  return {
    kind: 'commit',
    fileName: isFolder ? null : posix.basename(named),
    rules: () => {
      const folder = isFolder ? top : find(tree, posix.dirname(named), named);
      const file = folder.children?.get(ignoreFileName);
      if (file === undefined) return null;
      if (file.type !== 'file') throw new Error('it is not a regular file');
      return tree.read(file.path, maxIgnoreFileBytes);
    },
    list: (isLeftOut) => {
      // This walks the whole tree, because a Map iterator also visits entries added on the way.
      for (const [path, { children }] of entries) {
        for (const [name, child] of children ?? []) {
          const below = path === '' ? name : `${path}/${name}`;
          const hasFiles = child.type === 'directory' || child.type === 'submodule';
          if (!isLeftOut(below, hasFiles)) entries.set(below, child);
        }
      }
      const links = [...entries.values()].filter(isReadableLink).map(({ id }) => id);
      const targets = links.length === 0 ? new Map() : git.blobs(new Set(links));
      return [...entries].map(([path, entry]) => describe(path, entry, targets));
    },
    open: async (files) => {
      const sizes = new Map(files.map(({ path, size }) => [entries.get(path)?.id ?? '', size]));
      const offsets = await copyBlobs(git, spool, sizes);
      return ({ path, size }, buffer) =>
        spool.read(offsets.get(entries.get(path)?.id ?? '') ?? 0, size, buffer);
    },
  };
}

function isReadableLink({ type, size }: GitTreeEntry): boolean {
  return type === 'link' && size <= maxSymlinkTargetBytes;
}

function describe(
  path: string,
  entry: GitTreeEntry,
  targets: ReadonlyMap<string, Buffer>,
): FileSourceEntry {
  const { type, id, size, isExecutable } = entry;
  if (type === 'file') return { ...emptySourceEntry(path, type), size, isExecutable };
  if (type !== 'link') return emptySourceEntry(path, type === 'directory' ? 'folder' : type);
  const target = targets.get(id)?.toString();
  return target === undefined
    ? { ...emptySourceEntry(path, 'unreadable'), problem: 'its target is too long' }
    : { ...emptySourceEntry(path, type), target };
}

/**
 * Streams the contents of files into the spool, with one call of git.
 * @param sizes - the size of each blob, by its git id
 * @returns the offset of each blob in the spool
 */
async function copyBlobs(
  git: Git,
  spool: SpoolFile,
  sizes: ReadonlyMap<string, number>,
): Promise<Map<string, number>> {
  const offsets = new Map<string, number>();
  let end = spool.size;
  for (const [id, size] of sizes) {
    const start = end + `${id} blob ${size}\n`.length;
    offsets.set(id, start);
    end = start + size + 1;
  }
  await git.run(['cat-file', '--batch', '--buffer'], 'cannot read the files of the commit', {
    input: [...sizes.keys()].map((id) => `${id}\n`).join(''),
    write: (piece) => spool.append(piece),
  });
  if (spool.size !== end)
    throw new FileSourceError('git lacks files of the commit: run this again');
  return offsets;
}
