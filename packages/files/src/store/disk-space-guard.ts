import { statfs } from 'node:fs/promises';
import { FilesNoSpaceError } from '@muster/core/files/errors';
import { formatBytes } from '@muster/core/text/quantities';

export interface SpaceNeeded {
  readonly bytes: number;
  readonly inodes: number;
}

interface Claim {
  /** Deducts written data from the claim. @throws {FilesNoSpaceError} if the disk has filled up */
  use(written: SpaceNeeded): Promise<void>;
  release(): void;
}

/** The estimated overhead of each file and folder, which is the usual size of a disk block. */
const inodeBytes = 4_096;
const checkEveryBytes = 16 * 1024 ** 2;

/** Keeps transfers from using the disk's reserve. If two do not both fit, the first one wins. */
export class DiskSpaceGuard {
  readonly #directory: string;
  readonly #reserveBytes: () => number;
  readonly #claims = new Set<SpaceNeeded>();

  constructor(directory: string, reserveBytes: () => number) {
    this.#directory = directory;
    this.#reserveBytes = reserveBytes;
  }

  /** Reserves disk space for a transfer. @throws {FilesNoSpaceError} if too little is free */
  async claim(need: SpaceNeeded): Promise<Claim> {
    const left = { bytes: bytesFor(need), inodes: need.inodes };
    const earlier = { bytes: 0, inodes: 0 };
    for (const { bytes, inodes } of this.#claims) {
      earlier.bytes += bytes;
      earlier.inodes += inodes;
    }
    const release = (): void => void this.#claims.delete(left);
    this.#claims.add(left);
    await this.#check(left, earlier).catch((error: unknown) => {
      release();
      throw error;
    });
    let checkedAt = left.bytes;
    const use = async (written: SpaceNeeded): Promise<void> => {
      left.bytes = Math.max(left.bytes - bytesFor(written), 0);
      left.inodes = Math.max(left.inodes - written.inodes, 0);
      if (checkedAt - left.bytes < checkEveryBytes) return;
      checkedAt = left.bytes;
      await this.#check(left, { bytes: 0, inodes: 0 });
    };
    return { use, release };
  }

  async #check(need: SpaceNeeded, claimed: SpaceNeeded): Promise<void> {
    const { bavail, bsize, files, ffree } = await statfs(this.#directory);
    const reserve = this.#reserveBytes();
    const room = bavail * bsize - reserve - claimed.bytes;
    const free = Math.max(room, 0);
    if (need.bytes > free) {
      throw new FilesNoSpaceError(
        `the files need ${formatBytes(need.bytes, 'up')} in ${this.#directory}, and ${formatBytes(free, 'down')} is free beside machine.reserve.disk`,
        { missingBytes: need.bytes - room },
      );
    }
    // Some file systems, such as btrfs, have no fixed number of inodes, and report none.
    const reservedInodes = Math.min(Math.ceil(files / 100), 1_000);
    const freeInodes = Math.max(ffree - reservedInodes - claimed.inodes, 0);
    if (files > 0 && need.inodes > freeInodes) {
      throw new FilesNoSpaceError(
        `the files need ${need.inodes} inodes in ${this.#directory}, and ${freeInodes} are free`,
      );
    }
  }
}

function bytesFor({ bytes, inodes }: SpaceNeeded): number {
  return bytes + inodes * inodeBytes;
}
