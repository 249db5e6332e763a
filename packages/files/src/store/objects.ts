import { rm } from 'node:fs/promises';
import type { FileEntry } from '@muster/core/files/manifest';
import { splitDiskBatches, diskBatchLimits } from '../disk/disk.ts';
import type { DiskIoThread } from '../disk/disk.ts';
import type { FileSliceWrite, MtimeUpdate } from '../disk/operations.ts';
import { FileHasher } from '../stream/file-hasher.ts';
import { corruptStreamError, streamTooLongError } from '../stream/inflate.ts';
import { fileMismatchError } from '../stream/pack.ts';
import { forEachInSlices } from './in-slices.ts';
import { fileContentKey, contentFileName, withExecBitFlipped } from './layout.ts';
import type { BundleStorePaths } from './layout.ts';
import { readVerifiedFiles } from './read-files.ts';
import type { CorruptFile } from './read-files.ts';
import type { SpaceNeeded } from './disk-space-guard.ts';

export interface MissingBundleFiles {
  /** The files to download: one for each content that the store does not have. */
  readonly toFetch: readonly FileEntry[];
  /** The files to copy locally, as the store has or gets their content with the other mode. */
  readonly toCopy: readonly FileEntry[];
  /** Objects that have the wrong size. They count as missing. */
  readonly corruptFiles: readonly CorruptFile[];
}

/** The folder `objects`, which stores files by content. They enter it only verified and synced. */
export class ContentAddressedStore {
  readonly #disk: DiskIoThread;
  readonly #layout: BundleStorePaths;
  readonly #times = new MtimeAllocator();

  constructor(disk: DiskIoThread, layout: BundleStorePaths) {
    this.#disk = disk;
    this.#layout = layout;
  }

  async findMissing(files: readonly FileEntry[]): Promise<MissingBundleFiles> {
    const corruptFiles: CorruptFile[] = [];
    const absent = await withoutDuplicates(await this.#absent(files, corruptFiles));
    const twins: FileEntry[] = [];
    await forEachInSlices(absent, (file) => twins.push(withExecBitFlipped(file)));
    const absentTwins = await this.#absent(twins, corruptFiles);
    const nowhere = new Set<string>();
    await forEachInSlices(absentTwins, (file) => nowhere.add(fileContentKey(file)));

    const toFetch: FileEntry[] = [];
    const toCopy: FileEntry[] = [];
    await forEachInSlices(absent, (file) => {
      (nowhere.delete(fileContentKey(file)) ? toFetch : toCopy).push(file);
    });
    return { toFetch, toCopy, corruptFiles };
  }

  /**
   * Splits `content` into `files`, verifies them, and stores those for which `isKept` is true.
   * @param onWritten - is awaited after each batch that is written
   * @throws {FilesMismatchError}
   */
  async write(
    files: readonly FileEntry[],
    content: AsyncIterable<Uint8Array>,
    isKept: (file: FileEntry) => boolean,
    onWritten: (written: SpaceNeeded) => Promise<void>,
  ): Promise<void> {
    const spare = this.#layout.spare();
    const checksum = new FileHasher();
    let [index, offset] = [0, 0];
    /** Stores one batch from the beginning of `bytes`, and returns the rest. */
    const store = async (bytes: Uint8Array): Promise<Uint8Array> => {
      const parts: FileSliceWrite[] = [];
      let [taken, kept] = [0, 0];
      await this.#disk.withBuffer(async (buffer) => {
        try {
          for (let file = files[index]; file !== undefined; file = files[index]) {
            const available = Math.min(bytes.length, buffer.length) - taken;
            const length = Math.min(file.size - offset, available);
            const isLast = offset + length === file.size;
            if ((length === 0 && !isLast) || parts.length === diskBatchLimits.files) break;
            const piece = bytes.subarray(taken, (taken += length));
            if (!isLast) checksum.update(piece);
            else if (checksum.end(piece) !== file.sha256) throw fileMismatchError(file);
            if (isKept(file)) {
              buffer.set(piece, kept);
              kept += length;
              const path = `${spare}.${index}`;
              parts.push({ path, offset, length, ...(isLast && { finish: this.#finish(file) }) });
            }
            if (isLast) [index, offset] = [index + 1, 0];
            else offset += length;
          }
        } finally {
          // The files before a mismatch are valid, and are stored so that a retry can skip them.
          if (parts.length > 0) await this.#disk.run('write', parts);
        }
      });
      await onWritten({ bytes: kept, inodes: parts.filter((part) => 'finish' in part).length });
      return bytes.subarray(taken);
    };
    try {
      for await (let rest of content) {
        while (rest.length > 0) {
          if (index === files.length) throw streamTooLongError();
          rest = await store(rest);
        }
      }
      while (files[index]?.size === 0) await store(new Uint8Array());
      if (index < files.length) throw corruptStreamError('it ends before its last file');
    } finally {
      this.#times.forgetBefore(Date.now() / 1_000);
      await rm(`${spare}.${index}`, { force: true });
    }
  }

  /** Creates objects for `files` from those that `sourceOf` names. `onCorrupt` has to throw. */
  async copy(
    files: readonly FileEntry[],
    sourceOf: (file: FileEntry) => FileEntry,
    onCorrupt: (corrupt: CorruptFile) => never,
    onWritten: (written: SpaceNeeded) => Promise<void>,
  ): Promise<void> {
    if (files.length === 0) return;
    const pathOf = (file: FileEntry): string => this.#layout.object(sourceOf(file));
    const content = readVerifiedFiles(this.#disk, files, pathOf, onCorrupt);
    await this.write(files, content, () => true, onWritten);
  }

  /** Sets the mtime of files as if they arrived now. This affects all bundles that share them. */
  async touch(
    files: readonly FileEntry[],
    placeOf: (file: FileEntry) => Omit<MtimeUpdate, 'time'>,
  ): Promise<void> {
    for (const batch of splitDiskBatches(files)) {
      const now = Date.now() / 1_000;
      const touches = batch.map((file) => ({
        ...placeOf(file),
        time: this.#times.next(file.size, now),
      }));
      await this.#disk.run('touch', touches);
    }
    this.#times.forgetBefore(Date.now() / 1_000);
  }

  /** Removes the objects that no bundle has used for `unusedMs`, except for those of `kept`. */
  prune(unusedMs: number, kept: readonly FileEntry[]): Promise<void> {
    const names = new Set(
      kept.flatMap((file) => [contentFileName(file), contentFileName(withExecBitFlipped(file))]),
    );
    return this.#disk.run('prune', this.#layout.objects, unusedMs, names);
  }

  #finish(file: FileEntry): NonNullable<FileSliceWrite['finish']> {
    const time = this.#times.next(file.size, Date.now() / 1_000);
    return { path: this.#layout.object(file), mode: file.isExecutable ? 0o555 : 0o444, time };
  }

  async #absent(files: readonly FileEntry[], corruptFiles: CorruptFile[]): Promise<FileEntry[]> {
    const absent: FileEntry[] = [];
    for (const batch of splitDiskBatches(files)) {
      const paths = batch.map((file) => this.#layout.object(file));
      const sizes = await this.#disk.run('sizes', paths);
      for (const [i, file] of batch.entries()) {
        if (sizes[i] === file.size) continue;
        absent.push(file);
        if (sizes[i] === -1) continue;
        const [inode = null] = await this.#disk.run('inodes', [this.#layout.object(file)]);
        corruptFiles.push({ file, inode });
      }
    }
    return absent;
  }
}

async function withoutDuplicates(files: readonly FileEntry[]): Promise<FileEntry[]> {
  const byName = new Map<string, FileEntry>();
  await forEachInSlices(files, (file) =>
    byName.getOrInsertComputed(contentFileName(file), () => file),
  );
  return [...byName.values()];
}

const maxAheadSeconds = 600;

/**
 * Picks the mtime of each new file. Web servers build an ETag from a file's size and its mtime in
 * seconds, and a later bundle may link any object at any path. So files of one size get different
 * seconds: the second one that arrives in a second is dated one second ahead.
 */
export class MtimeAllocator {
  readonly #lastBySize = new Map<number, number>();

  /** Returns the mtime for a new file of this size. `now` and the result are in seconds. */
  next(size: number, now: number): number {
    const time = Math.max(Math.floor(now), (this.#lastBySize.get(size) ?? 0) + 1);
    // Without this limit, thousands of files of one size would be dated days ahead.
    if (time > now + maxAheadSeconds) return now;
    this.#lastBySize.set(size, time);
    return Math.max(time, now);
  }

  forgetBefore(now: number): void {
    for (const [size, time] of this.#lastBySize) if (time + 1 <= now) this.#lastBySize.delete(size);
  }
}
