import { posix } from 'node:path';
import type { EntryData } from 'tar/core/raw';
import { bundleLimits } from '@muster/core/files/manifest';
import { formatBytes } from '@muster/core/text/quantities';
import { emptySourceEntry, ignoreFileName, maxIgnoreFileBytes } from './listing.ts';
import type { FileSourceEntry, FileSourceListing, ReadProgress } from './listing.ts';
import { FileSourceError, tooLargeError } from './source-errors.ts';
import { parseArchive, unsupportedArchiveError } from './parse-archive.ts';
import type { ByteChunks } from './parse-archive.ts';
import { exceededBundleLimit } from './read-bundle.ts';
import type { SpoolFile } from './spool.ts';

export interface TarListingOptions {
  readonly kind: 'archive' | 'download';
  readonly label: string;
  /** The folder to extract, or '' for the whole archive. */
  readonly folder: string;
  readonly spool: SpoolFile;
  readonly progress: ReadProgress;
  /** The default is what a bundle may have. */
  readonly limits?: ArchiveLimits;
}

interface ArchiveLimits {
  readonly entries: number;
  readonly bytes: number;
  /** The limit for all names and targets of links together. */
  readonly manifestBytes: number;
}

/** An archive entry, with the offset of its content in the spool file. */
type Member = FileSourceEntry & { readonly offset: number };

const types: Readonly<Partial<Record<EntryData['type'], FileSourceEntry['type']>>> = {
  File: 'file',
  OldFile: 'file',
  ContiguousFile: 'file',
  Directory: 'folder',
  SymbolicLink: 'link',
  CharacterDevice: 'device',
  BlockDevice: 'device',
  FIFO: 'named pipe',
};

/**
 * Reads a tar archive, plain or gzip. Its contents go to the spool, and its names stay in memory.
 * @throws {FileSourceError}
 */
export async function listTarArchive(
  pieces: ByteChunks,
  { kind, label, folder, spool, progress, limits = bundleLimits }: TarListingOptions,
): Promise<FileSourceListing> {
  const all = new Members(label, limits);
  await parseArchive(pieces, {
    label,
    maxBytes: limits.bytes,
    onEntry: (entry) => all.add(entry, spool.size),
    onContent: (piece) => spool.append(piece),
    onProgress: (bytes) => {
      if (progress.isDue) progress.show(`Unpacking ${label} (${formatBytes(bytes)})`);
    },
  });
  const members = all.below(folder);
  const read = (path: string, buffer?: Buffer): Iterable<Uint8Array> => {
    const { offset = 0, size = 0 } = members.get(path) ?? {};
    return spool.read(offset, size, buffer);
  };
  return {
    kind,
    fileName: null,
    rules: () => {
      const member = members.get(ignoreFileName);
      if (member === undefined) return null;
      if (member.type !== 'file') throw new Error('it is not a regular file');
      if (member.size > maxIgnoreFileBytes)
        throw new Error(`larger than ${formatBytes(maxIgnoreFileBytes)}`);
      return Buffer.concat([...read(ignoreFileName)]);
    },
    list: (isLeftOut) =>
      [...members.values()].filter(
        ({ path, type }) => path === '' || !isLeftOut(path, type === 'folder'),
      ),
    open: async () => (file, buffer) => read(file.path, buffer),
  };
}

/** Tracks the files that `tar -x` would have created from the entries seen so far. */
class Members {
  readonly #byPath = new Map<string, Member>([
    ['', { ...emptySourceEntry('', 'folder'), offset: 0 }],
  ]);
  readonly #label: string;
  readonly #limits: ArchiveLimits;
  /** Overwritten entries count towards the limits too, so that an endless archive is rejected. */
  #entries = 0;
  #bytes = 0;
  #nameBytes = 0;

  constructor(label: string, limits: ArchiveLimits) {
    this.#label = label;
    this.#limits = limits;
  }

  add(entry: EntryData, offset: number): void {
    const path = this.#pathOf(entry.path);
    const member = { ...this.#describe(entry, offset), path };
    const missing: string[] = [];
    let parent = parentOf(path);
    for (; !this.#byPath.has(parent); parent = parentOf(parent)) missing.push(parent);
    if (this.#byPath.get(parent)?.type !== 'folder') {
      this.#refuse(`has ${path} below ${parent}, which is not a folder`);
    }
    const before = this.#byPath.get(path);
    if (before !== undefined && (before.type === 'folder') !== (member.type === 'folder')) {
      this.#refuse(`has ${path || '.'} both as a folder and as something else`);
    }
    for (const each of missing) this.#put({ ...emptySourceEntry(each, 'folder'), offset });
    this.#put(member);
  }

  /** Returns a folder and its contents, keyed by paths relative to that folder. */
  below(folder: string): ReadonlyMap<string, Member> {
    if (folder === '') return this.#byPath;
    if (this.#byPath.get(folder)?.type !== 'folder') {
      const tops = [...this.#byPath.values()]
        .filter(({ path, type }) => type === 'folder' && path !== '' && !path.includes('/'))
        .map(({ path }) => path);
      const remedy =
        tops.length === 0 ? 'write just unpack' : `its top has ${tops.slice(0, 5).join(', ')}`;
      throw new FileSourceError(`${this.#label} has no folder ${folder}: ${remedy}`);
    }
    const members = new Map<string, Member>();
    for (const member of this.#byPath.values()) {
      if (member.path !== folder && !member.path.startsWith(`${folder}/`)) continue;
      const path = member.path.slice(folder.length + 1);
      members.set(path, { ...member, path });
    }
    return members;
  }

  #describe(entry: EntryData, offset: number): Member {
    const { path, size, mode = 0, linkpath = '' } = entry;
    const type = types[entry.type];
    if (type === 'file') {
      return { ...emptySourceEntry(path, type), size, isExecutable: (mode & 0o100) !== 0, offset };
    }
    if (size > 0 || (type === undefined && entry.type !== 'Link')) {
      this.#refuse(`has ${path} as a kind of entry that is not supported`);
    }
    if (type !== undefined) return { ...emptySourceEntry(path, type), target: linkpath, offset };
    const original = this.#byPath.get(this.#pathOf(linkpath));
    if (original !== undefined && original.type !== 'folder') return original;
    return this.#refuse(`has ${path} as a hard link to ${linkpath}, which is no file before it`);
  }

  #put(member: Member): void {
    this.#byPath.set(member.path, member);
    this.#entries += 1;
    this.#bytes += member.size;
    this.#nameBytes += member.path.length + member.target.length;
    const limit =
      this.#nameBytes > this.#limits.manifestBytes
        ? `${formatBytes(this.#limits.manifestBytes)} of names`
        : exceededBundleLimit(this.#entries, this.#bytes, this.#limits);
    if (limit !== null) throw tooLargeError(this.#label, limit);
  }

  #pathOf(name: string): string {
    if (name.length > bundleLimits.pathBytes) {
      this.#refuse(`has a name of more than ${bundleLimits.pathBytes} bytes`);
    }
    const parts = name.split('/').filter((part) => part !== '' && part !== '.');
    if (name.startsWith('/') || parts.includes('..')) {
      this.#refuse(`has the name ${name}, which leads outside of it`);
    }
    return parts.join('/');
  }

  #refuse(problem: string): never {
    throw unsupportedArchiveError(this.#label, problem);
  }
}

function parentOf(path: string): string {
  return path.includes('/') ? posix.dirname(path) : '';
}
