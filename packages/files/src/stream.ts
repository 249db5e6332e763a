import { createHash } from 'node:crypto';
import { pipeline } from 'node:stream';
import { createGzip } from 'node:zlib';
import { FilesMismatchError } from '@muster/core/files';
import type { FileEntry } from '@muster/core/files';

/** Returns the content of a file in pieces, which the caller may keep. */
export type ReadContent = (file: FileEntry) => Iterable<Uint8Array> | AsyncIterable<Uint8Array>;

/**
 * Returns the chunks of a `FileStream`.
 * @param progress - is called with the bytes of content that have been read so far
 * @throws {FilesMismatchError} if a file does not have the content that its entry says
 */
export function packFiles(
  files: readonly FileEntry[],
  read: ReadContent,
  progress: (bytes: number) => void = () => undefined,
): AsyncIterable<Uint8Array> {
  // An error destroys the gzip stream, and so reaches its reader.
  return pipeline(contents(files, read, progress), createGzip({ level: 1 }), () => undefined);
}

async function* contents(
  files: readonly FileEntry[],
  read: ReadContent,
  progress: (bytes: number) => void,
): AsyncGenerator<Uint8Array> {
  let done = 0;
  for (const file of files) {
    const hash = createHash('sha256');
    let size = 0;
    for await (const piece of read(file)) {
      size += piece.length;
      if (size > file.size) throw mismatch(file);
      hash.update(piece);
      yield piece;
      progress((done += piece.length));
    }
    if (hash.digest('hex') !== file.sha256) throw mismatch(file);
  }
}

function mismatch({ path }: FileEntry): FilesMismatchError {
  return new FilesMismatchError(path, `${JSON.stringify(path)} differs from its manifest`);
}
