import { pipeline } from 'node:stream';
import { createGzip } from 'node:zlib';
import { FilesMismatchError } from '@muster/core/files/errors';
import type { FileEntry } from '@muster/core/files/manifest';
import type { GzipLevel } from '@muster/core/interfaces/bundle-store';
import { FileHasher } from './file-hasher.ts';

/** Returns the content of a file in pieces, which the caller may keep. */
export type FileChunkReader = (file: FileEntry) => Iterable<Uint8Array> | AsyncIterable<Uint8Array>;

/** Each write to zlib goes through another thread, so small files are batched up to this size. */
const batchBytes = 256 * 1024;
const nothing = new Uint8Array();

/**
 * Returns the chunks of a `BundleContentStream`. Nothing is read before the first one is asked for.
 * @param progress - is called with the bytes of content that have been read so far
 * @throws {FilesMismatchError} if a file does not have the content that its entry says
 */
export async function* gzipFileStream(
  files: readonly FileEntry[],
  read: FileChunkReader,
  progress: (bytes: number) => void = () => undefined,
): AsyncIterable<Uint8Array> {
  yield* gzipChunks(contents(files, read, progress));
}

export function gzipChunks(
  content: AsyncIterable<Uint8Array>,
  level: GzipLevel = 1,
): AsyncIterable<Uint8Array> {
  // The callback can ignore errors: they destroy the gzip stream, and so reach its reader.
  return pipeline(content, createGzip({ level, chunkSize: batchBytes }), () => undefined);
}

export function fileMismatchError({ path }: { readonly path: string }): FilesMismatchError {
  const name = path === '' ? 'the file' : JSON.stringify(path);
  return new FilesMismatchError(path, `${name} differs from its manifest`);
}

async function* contents(
  files: readonly FileEntry[],
  read: FileChunkReader,
  progress: (bytes: number) => void,
): AsyncGenerator<Uint8Array> {
  const checksum = new FileHasher();
  let batch: Uint8Array[] = [];
  let [done, sent] = [0, 0];
  const takeBatch = (): Uint8Array => {
    const [first] = batch;
    const joined = first !== undefined && batch.length === 1 ? first : Buffer.concat(batch);
    [batch, sent] = [[], done];
    progress(done);
    return joined;
  };
  for (const file of files) {
    let last: Uint8Array = nothing;
    const end = done + file.size;
    for await (const piece of read(file)) {
      done += piece.length;
      if (done > end) throw fileMismatchError(file);
      if (done < end) checksum.update(piece);
      else if (piece.length > 0) last = piece;
      batch.push(piece);
      if (done - sent >= batchBytes) yield takeBatch();
    }
    if (done < end || checksum.end(last) !== file.sha256) throw fileMismatchError(file);
  }
  if (done > sent) yield takeBatch();
}
