import { createGunzip } from 'node:zlib';
import { FilesMismatchError } from '@muster/core/files/errors';
import type { FileEntry } from '@muster/core/files/manifest';
import { messageOf } from '@muster/core/runtime/errors';
import { abortable } from '@muster/core/runtime/signals';

/**
 * Decompresses the chunks of a `BundleContentStream`, and reads no more than `files` can need. If
 * the source fails, all earlier data is yielded first, which `pipeline` would drop.
 * @throws {FilesMismatchError} if the chunks are not gzip, or go on after its end
 */
export async function* inflate(
  chunks: AsyncIterable<Uint8Array>,
  files: readonly FileEntry[],
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  // Empty blocks inflate to nothing, so the compressed bytes need a limit of their own.
  const limit = files.reduce((sum, { size }) => sum + size * 1.25 + 64, 64 * 1024);
  const gunzip = createGunzip({ chunkSize: 256 * 1024 });
  const source = chunks[Symbol.asyncIterator]();
  let wake = (): void => undefined;
  gunzip.on('readable', () => wake()).on('error', () => wake());
  gunzip.on('end', () => wake());

  async function* outputUntil(isDone: () => boolean): AsyncGenerator<Uint8Array> {
    for (;;) {
      const piece: Uint8Array | null = gunzip.read();
      if (piece !== null) yield piece;
      else if (gunzip.errored !== null) throw corruptStreamError(messageOf(gunzip.errored));
      else if (isDone()) return;
      else await new Promise<void>((resolve) => (wake = resolve));
    }
  }

  try {
    for (let received = 0; ;) {
      const next = await abortable(source.next(), signal);
      if (next.done === true) break;
      received += next.value.length;
      if (received > limit) throw streamTooLongError();
      let isTaken = false;
      gunzip.write(next.value, () => {
        isTaken = true;
        wake();
      });
      yield* outputUntil(() => isTaken);
      if (gunzip.bytesWritten < received) throw streamTooLongError();
    }
    gunzip.end();
    yield* outputUntil(() => gunzip.readableEnded);
  } finally {
    gunzip.destroy();
    // This is not awaited, because a stalled source would never respond.
    source.return?.().catch(() => undefined);
  }
}

export function streamTooLongError(): FilesMismatchError {
  return corruptStreamError('it is longer than its manifest says');
}

export function corruptStreamError(reason: string): FilesMismatchError {
  return new FilesMismatchError(null, `the stream of files is broken: ${reason}`);
}
