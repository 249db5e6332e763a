import { open } from 'node:fs/promises';
import { hasErrorCode } from '@muster/core/runtime/errors';

/** Whether a write has failed because the file system has no free block or inode for this user. */
export function isDiskFullError(error: unknown): boolean {
  return hasErrorCode(error, 'ENOSPC', 'EDQUOT');
}

/**
 * Overwrites a JSON file within its allocated blocks, which most file systems allow even when they
 * are full. The rest of the file is padded with spaces. After a power cut, a text that spans
 * several sectors may be partly old.
 * @returns false if the text does not fit, in which case the file is unchanged
 */
export async function overwriteJsonInPlace(path: string, json: string): Promise<boolean> {
  await using file = await open(path, 'r+');
  const { size, blocks } = await file.stat();
  const length = Buffer.byteLength(json);
  if (length > Math.max(size, blocks * 512)) return false;
  if (length > size) {
    // Grow the file first. Its size is synced after its data, so a power cut could truncate JSON.
    await file.write(' '.repeat(length - size), size);
    await file.sync();
  }
  await file.writeFile(json + ' '.repeat(Math.max(0, size - length)));
  await file.sync();
  return true;
}
