import { lstat, opendir } from 'node:fs/promises';
import { join } from 'node:path';

/** The times of a container, in ms since the epoch. */
interface ContainerTimes {
  readonly createdAt: number;
  readonly startedAt: number;
}

/**
 * Whether a container has written a file into a volume. podman fills the volume from the image
 * between the two times, and keeps the files' modification times. A failed read counts as new data.
 */
export async function hasNewFile(directory: string, times: ContainerTimes): Promise<boolean> {
  try {
    for await (const entry of await opendir(directory, { recursive: true })) {
      if (!entry.isFile() && !entry.isSymbolicLink()) continue;
      const { mtimeMs, ctimeMs } = await lstat(join(entry.parentPath, entry.name));
      // podman does not keep the time of a link.
      if (ctimeMs > times.startedAt || (entry.isFile() && mtimeMs > times.createdAt)) return true;
    }
    return false;
  } catch (error) {
    // The volume goes with its container, and a file that has vanished is no loss.
    return (error as NodeJS.ErrnoException).code !== 'ENOENT';
  }
}
