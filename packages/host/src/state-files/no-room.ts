import { open } from 'node:fs/promises';
import { errorCode } from '../runtime/error-code.ts';

/** Whether a write has failed because the file system has no free block or inode for this user. */
export function isNoRoom(error: unknown): boolean {
  return ['ENOSPC', 'EDQUOT'].includes(errorCode(error));
}

/**
 * Writes a JSON text into the blocks that its file has already, which most file systems allow when
 * they are full. Spaces fill the rest of the file. After a power cut, a text of more than one sector
 * may be partly old.
 * @returns false: the text does not fit, and the file is unchanged
 */
export async function overwriteJson(path: string, json: string): Promise<boolean> {
  const file = await open(path, 'r+');
  try {
    const { size, blocks } = await file.stat();
    const length = Buffer.byteLength(json);
    if (length > Math.max(size, blocks * 512)) return false;
    if (length > size) {
      // The size reaches the disk after the data. A power cut in between would cut the text off.
      await file.write(' '.repeat(length - size), size);
      await file.sync();
    }
    await file.writeFile(json + ' '.repeat(Math.max(0, size - length)));
    await file.sync();
    return true;
  } finally {
    await file.close();
  }
}
