import { randomUUID } from 'node:crypto';
import {
  accessSync,
  closeSync,
  constants,
  openSync,
  readSync,
  statfsSync,
  unlinkSync,
  writeSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { succeeds } from '@muster/core/runtime/errors';
import { describeFsError } from '@muster/core/runtime/file-problem';
import { readChunkBytes } from './listing.ts';
import { FileSourceError } from './source-errors.ts';

/**
 * An append-only temporary file for downloads and for the contents of archives and commits. It is
 * unlinked at once, so it disappears however the program ends.
 */
export class SpoolFile {
  /** The number of bytes written, which is also the offset of the next append. */
  size = 0;
  #fd: number | undefined;

  /** @throws {FileSourceError} */
  append(bytes: Uint8Array): void {
    try {
      this.#fd ??= openNameless();
      for (let at = 0; at < bytes.length;)
        at += writeSync(this.#fd, bytes, at, bytes.length - at, this.size + at);
      this.size += bytes.length;
    } catch (cause) {
      throw new FileSourceError(
        `cannot write a temporary file in ${folder()} (${describeFsError(cause).text}): set TMPDIR to a folder with room`,
      );
    }
  }

  /** Yields a range in chunks. If `shared` is given, that buffer is reused for each chunk. */
  *read(offset: number, size: number, shared?: Buffer): Generator<Uint8Array> {
    for (let at = 0; at < size && this.#fd !== undefined;) {
      const wanted = Math.min(size - at, shared?.length ?? readChunkBytes);
      const buffer = shared ?? Buffer.allocUnsafe(wanted);
      const count = readSync(this.#fd, buffer, 0, wanted, offset + at);
      if (count === 0) return;
      yield buffer.subarray(0, count);
      at += count;
    }
  }

  /** The free space of the file system in which the file lies. */
  freeBytes(): number {
    const { bavail, bsize } = statfsSync(folder());
    return bavail * bsize;
  }

  /** Frees the space. A program that ends soon need not call it. */
  close(): void {
    if (this.#fd !== undefined) closeSync(this.#fd);
    this.#fd = undefined;
  }
}

/** Prefers /var/tmp unless TMPDIR is set, because /tmp is often kept in memory. */
function folder(): string {
  const isWritable = succeeds(() => accessSync('/var/tmp', constants.W_OK));
  return isWritable && process.env['TMPDIR'] === undefined ? '/var/tmp' : tmpdir();
}

function openNameless(): number {
  const path = join(folder(), `musterctl-${randomUUID()}`);
  const fd = openSync(path, 'wx+', 0o600);
  unlinkSync(path);
  return fd;
}
