import { closeSync, fstatSync, openSync, readSync } from 'node:fs';
import { formatBytes } from '@muster/core/text/quantities';

/** The size limit for reading a file. The cluster's limit is lower, but excludes comments. */
export const maxFileBytes = 16 * 1024 * 1024;

/**
 * Reads a whole file with a size limit, because the path may be an endless pipe or device.
 * @throws an error of node:fs, or one that says that the file has more than `maxBytes`
 */
export function readFileWithLimit(file: string, maxBytes = maxFileBytes): Buffer {
  const fd = openSync(file, 'r');
  try {
    const { size } = fstatSync(fd);
    const pieces: Buffer[] = [];
    for (let length = 0; Math.max(size, length) <= maxBytes;) {
      const piece = Buffer.allocUnsafe(Math.max(size - length, 1024));
      const count = readSync(fd, piece);
      if (count === 0) return Buffer.concat(pieces);
      pieces.push(piece.subarray(0, count));
      length += count;
    }
    throw new Error(`larger than ${formatBytes(maxBytes)}`);
  } finally {
    closeSync(fd);
  }
}
