import { randomUUID } from 'node:crypto';
import { accessSync, constants, openSync, readSync, unlinkSync, writeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileProblem } from '../args/file-problem.ts';
import { pieceBytes } from './listing.ts';
import { SourceError } from './local-tree.ts';

/**
 * Keeps downloads and the contents of archives and commits, one after the other, in a temporary
 * file. That file has no name, so it is gone when the program ends, however it ends.
 */
export class Spool {
  /** Where the next bytes go. */
  size = 0;
  #fd: number | undefined;

  /** @throws {SourceError} */
  append(bytes: Uint8Array): void {
    try {
      this.#fd ??= openNameless();
      for (let at = 0; at < bytes.length;)
        at += writeSync(this.#fd, bytes, at, bytes.length - at, this.size + at);
      this.size += bytes.length;
    } catch (cause) {
      throw new SourceError(
        `cannot write a temporary file in ${folder()} (${fileProblem(cause).text}): set TMPDIR to a folder with room`,
      );
    }
  }

  /** @param shared - as for `ReadPieces` */
  *read(offset: number, size: number, shared?: Buffer): Generator<Uint8Array> {
    for (let at = 0; at < size && this.#fd !== undefined;) {
      const wanted = Math.min(size - at, shared?.length ?? pieceBytes);
      const buffer = shared ?? Buffer.allocUnsafe(wanted);
      const count = readSync(this.#fd, buffer, 0, wanted, offset + at);
      if (count === 0) return;
      yield buffer.subarray(0, count);
      at += count;
    }
  }
}

/** /tmp is often kept in memory. */
function folder(): string {
  try {
    accessSync('/var/tmp', constants.W_OK);
    return process.env['TMPDIR'] === undefined ? '/var/tmp' : tmpdir();
  } catch {
    return tmpdir();
  }
}

function openNameless(): number {
  const path = join(folder(), `musterctl-${randomUUID()}`);
  const fd = openSync(path, 'wx+', 0o600);
  unlinkSync(path);
  return fd;
}
