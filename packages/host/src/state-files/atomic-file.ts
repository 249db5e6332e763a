import { nullIfMissing } from '@muster/core/runtime/errors';
import { randomUUID } from 'node:crypto';
import { open, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';

/**
 * Replaces a file. After a crash or power cut it has either the old content or the new one.
 * @param access - a mode, or a mode with a group; the umask does not limit the latter
 * @param temporary - a path on the same file system that does not exist
 */
export async function writeFileAtomically(
  path: string,
  content: string | Uint8Array | AsyncIterable<Uint8Array>,
  access: number | { readonly mode: number; readonly gid: number },
  temporary = `${path}.${randomUUID()}.tmp`,
): Promise<void> {
  try {
    const file = await open(temporary, 'wx', typeof access === 'number' ? access : 0o600);
    try {
      if (typeof access !== 'number') {
        await file.chown(-1, access.gid);
        await file.chmod(access.mode);
      }
      await writeFile(file, content);
      await file.sync();
    } finally {
      await file.close();
    }
    await rename(temporary, path);
  } catch (error) {
    await rm(temporary, { force: true });
    throw error;
  }
  await syncDirectory(dirname(path));
}

/** Calls fsync on a directory, so that its new and renamed entries survive a power cut. */
export async function syncDirectory(path: string): Promise<void> {
  await using directory = await open(path, 'r');
  await directory.sync();
}

/** Returns null only if the file does not exist. Any other failure throws. */
export function readFileIfPresent(path: string): Promise<string | null> {
  return readFile(path, 'utf8').catch(nullIfMissing);
}
