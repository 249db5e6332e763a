import { pipeline } from 'node:stream';
import { createGunzip } from 'node:zlib';
import { Parser } from 'tar/parse';
import type { ReadEntry } from 'tar/read-entry';
import { formatBytes, errorCodeOf } from '@muster/core';
import { FileSourceError, tooLargeError } from './source-errors.ts';

export type ByteChunks = Iterable<Uint8Array> | AsyncIterable<Uint8Array>;

/** Callbacks for parsing an archive. If one throws, parsing stops. */
interface Handlers {
  readonly label: string;
  /** The limit for the sizes of all files. */
  readonly maxBytes: number;
  readonly onEntry: (entry: ReadEntry) => void;
  /** Receives a chunk of the content of the latest entry. */
  readonly onContent: (piece: Uint8Array) => void;
  readonly onProgress: (bytes: number) => void;
}

const blockBytes = 512;
const maxMetaBytes = 1024 ** 2;
const gzipMagic = '1f8b';
const otherFormats: Readonly<Record<string, string>> = {
  '504b0304': 'zip',
  fd377a585a00: 'xz',
  '28b52ffd': 'zstd',
  // bzip2's magic is cut short, because its fourth byte varies with the compression level.
  '425a683': 'bzip2',
  [gzipMagic]: 'gzip twice',
};
const sparse = 'has a sparse file';

export function unsupportedArchiveError(label: string, problem: string): FileSourceError {
  return new FileSourceError(`${label} ${problem}: unpack it yourself, and name that folder`);
}

/**
 * Reads all entries of a tar archive. The `tar` parser skips what it does not understand, which
 * would silently lose files, so all such cases are rejected here.
 * @throws {FileSourceError}
 */
export async function parseArchive(pieces: ByteChunks, handlers: Handlers): Promise<void> {
  const { label, maxBytes, onEntry, onContent, onProgress } = handlers;
  const refuse = (problem: string): never => {
    throw unsupportedArchiveError(label, problem);
  };
  const seen = { entry: false, nullBlock: false, end: false };
  const damaged = (): FileSourceError =>
    new FileSourceError(
      seen.entry
        ? `${label} is damaged or cut off: pack it again, or unpack it yourself if tar can read it`
        : `${label} is not a tar archive: leave out unpack to bring the file as it is`,
    );
  const parser = new Parser({ brotli: false, zstd: false, maxMetaEntrySize: maxMetaBytes });
  parser.on('warn', () => {
    throw damaged();
  });
  parser.on('ignoredEntry', ({ type, path }: ReadEntry) =>
    refuse(type === 'SparseFile' ? sparse : `has ${path} as a kind of entry that is not supported`),
  );
  parser.on('meta', (text: string) => {
    const problem = metaProblem(text);
    if (problem !== null) refuse(problem);
  });
  parser.on('nullBlock', () => (seen.nullBlock = true));
  parser.on('eof', () => (seen.end = true));
  parser.on('entry', (entry: ReadEntry) => {
    // GNU tar stops at a single empty block, while this parser continues, so reject the archive.
    if (seen.nullBlock) throw damaged();
    if (/(?:^|\/)GNUSparseFile\.\d+\//.test(entry.path)) refuse(sparse);
    seen.entry = true;
    onEntry(entry);
    entry.on('data', onContent);
    entry.resume();
  });
  let bytes = 0;
  try {
    for await (const piece of wholeCharacters(unzipped(pieces))) {
      const format = bytes === 0 ? otherFormat(piece) : undefined;
      if (format !== undefined) refuse(`is packed with ${format}, not as tar or tar.gz`);
      bytes += piece.length;
      // A sixteenth is allowed for tar's headers and padding.
      if (bytes > maxBytes + maxBytes / 16) throw tooLargeError(label, formatBytes(maxBytes));
      // Keep reading after the end of the tar data, because the gzip checksum comes last.
      if (!seen.end) parser.write(piece);
      onProgress(bytes);
    }
  } catch (error) {
    throw errorCodeOf(error).startsWith('Z_')
      ? new FileSourceError(`${label} is damaged or cut off: pack it again`)
      : error;
  }
  if (!seen.end) throw damaged();
}

/** Checks a PAX extended header for data that the parser would silently drop. */
function metaProblem(text: string): string | null {
  for (const line of text.split('\n')) {
    const [, length, key] = /^(\d+) (path=|linkpath=|GNU\.sparse\.)/.exec(line) ?? [];
    if (key === 'GNU.sparse.') return sparse;
    if (key !== undefined && Number(length) !== Buffer.byteLength(line) + 1) {
      return 'has a name with a line break, or one that is not UTF-8';
    }
  }
  return null;
}

function otherFormat(start: Buffer): string | undefined {
  const hex = start.toString('hex', 0, 8);
  return Object.entries(otherFormats).find(([magic]) => hex.startsWith(magic))?.[1];
}

/** Decompresses gzip input. The tar parser could do so too, but without a memory limit. */
async function* unzipped(pieces: ByteChunks): AsyncGenerator<Uint8Array> {
  const rest = (async function* () {
    yield* pieces;
  })();
  const first = await rest.next();
  if (first.done === true) return;
  const all = (async function* () {
    yield first.value;
    yield* rest;
  })();
  if (Buffer.from(first.value.subarray(0, 2)).toString('hex') !== gzipMagic) return yield* all;
  // The callback can ignore errors, because they destroy the stream and reach its reader.
  yield* pipeline(all, createGunzip({ chunkSize: 256 * 1024 }), () => undefined);
}

/** Avoids splitting a UTF-8 character between chunks, as the parser decodes each separately. */
async function* wholeCharacters(pieces: AsyncIterable<Uint8Array>): AsyncGenerator<Buffer> {
  let rest = Buffer.alloc(0);
  for await (const piece of pieces) {
    const data = Buffer.concat([rest, piece]);
    let end = data.length - 1 - ((data.length - 1) % blockBytes);
    // Back up to a character boundary, unless the pending data is too long to be a file name.
    if (rest.length <= maxMetaBytes)
      while (end > 0 && ((data[end] ?? 0) & 0xc0) === 0x80) end -= blockBytes;
    if (end > 0) yield data.subarray(0, end);
    rest = data.subarray(Math.max(end, 0));
  }
  if (rest.length > 0) yield rest;
}
