import type { FileEntry } from '@muster/core/files/manifest';
import { diskBatchLimits } from '../disk/disk.ts';
import type { DiskIoThread } from '../disk/disk.ts';
import { FileHasher } from '../stream/file-hasher.ts';

/** A stored file that is missing, cannot be read, or has other bytes than its entry says. */
export interface CorruptFile {
  readonly file: FileEntry;
  /** The file's inode number, or null if there is nothing at the path. */
  readonly inode: bigint | null;
}

interface FilePart {
  readonly file: FileEntry;
  readonly offset: number;
  readonly length: number;
}

/**
 * Yields the contents of stored files, one after the other, and verifies their hashes.
 * @param onCorrupt - is called before the last bytes of a corrupt file are yielded. If it does not
 *   throw, reading continues, but the yielded bytes are meaningless.
 */
export async function* readVerifiedFiles(
  disk: DiskIoThread,
  files: readonly FileEntry[],
  pathOf: (file: FileEntry) => string,
  onCorrupt: (corrupt: CorruptFile) => Promise<void> | void,
): AsyncGenerator<Uint8Array> {
  const checksum = new FileHasher();
  let rotten: FileEntry | null = null;
  for (const batch of readBatches(files)) {
    const parts = batch.map(({ file, ...part }) => ({
      ...part,
      path: pathOf(file),
      size: file.size,
    }));
    const bytes = batch.reduce((sum, { length }) => sum + length, 0);
    const { areRead, content } = await disk.withBuffer(async (buffer) => ({
      areRead: await disk.run('read', parts),
      content: Buffer.from(buffer.subarray(0, bytes)),
    }));
    let at = 0;
    for (const [i, { file, offset, length }] of batch.entries()) {
      const piece = content.subarray(at, (at += length));
      const isLast = offset + length === file.size;
      if (!isLast) checksum.update(piece);
      const isWrong = isLast && checksum.end(piece) !== file.sha256;
      if (file === rotten || (areRead[i] === true && !isWrong)) continue;
      rotten = file;
      const [inode = null] = await disk.run('inodes', [pathOf(file)]);
      await onCorrupt({ file, inode });
    }
    yield content;
  }
}

function* readBatches(files: readonly FileEntry[]): Generator<readonly FilePart[]> {
  let batch: FilePart[] = [];
  let room: number = diskBatchLimits.bytes;
  for (const file of files) {
    let offset = 0;
    do {
      const length = Math.min(file.size - offset, room);
      batch.push({ file, offset, length });
      [offset, room] = [offset + length, room - length];
      if (room > 0 && batch.length < diskBatchLimits.files) continue;
      yield batch;
      [batch, room] = [[], diskBatchLimits.bytes];
    } while (offset < file.size);
  }
  if (batch.length > 0) yield batch;
}
