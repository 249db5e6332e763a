import { pipeline } from 'node:stream';
import { createGunzip } from 'node:zlib';
import { Header, Parser, Pax } from 'tar/core/raw';
import type { EntryData } from 'tar/core/raw';
import { errorCodeOf } from '@muster/core/runtime/errors';
import { formatBytes } from '@muster/core/text/quantities';
import { isUtf8Name } from './listing.ts';
import { FileSourceError, tooLargeError } from './source-errors.ts';

export type ByteChunks = Iterable<Uint8Array> | AsyncIterable<Uint8Array>;

/** Callbacks for parsing an archive. If one throws, parsing stops. */
interface Handlers {
  readonly label: string;
  /** The limit for the sizes of all files. */
  readonly maxBytes: number;
  readonly onEntry: (entry: EntryData) => void;
  /** Receives a chunk of the content of the latest entry. */
  readonly onContent: (piece: Uint8Array) => void;
  readonly onProgress: (bytes: number) => void;
}

const blockBytes = 512;
const maxMetaBytes = 1024 ** 2;
const magicBytes = 8;
const gzipMagic = '1f8b';
const otherFormats: Readonly<Record<string, string>> = {
  '504b0304': 'zip',
  fd377a585a00: 'xz',
  '28b52ffd': 'zstd',
  // bzip2's magic is cut short, because its fourth byte varies with the compression level.
  '425a683': 'bzip2',
  [gzipMagic]: 'gzip twice',
};

export function unsupportedArchiveError(label: string, problem: string): FileSourceError {
  return new FileSourceError(`${label} ${problem}: unpack it yourself, and name that folder`);
}

/**
 * Reads all entries of a tar archive. The `tar` parser skips what it does not understand, which
 * would silently lose files, so all such cases are rejected here.
 * @throws {FileSourceError}
 */
export async function parseArchive(pieces: ByteChunks, handlers: Handlers): Promise<void> {
  const { label, maxBytes, onProgress } = handlers;
  const reader = new EntryReader(handlers);
  let start: Buffer = Buffer.alloc(0);
  let bytes = 0;
  try {
    for await (const piece of unzipped(pieces)) {
      start = filledUp(start, piece, magicBytes);
      const format = otherFormat(start);
      if (format !== undefined)
        throw unsupportedArchiveError(label, `is packed with ${format}, not as tar or tar.gz`);
      bytes += piece.length;
      // A sixteenth is allowed for tar's headers and padding.
      if (bytes > maxBytes + maxBytes / 16) throw tooLargeError(label, formatBytes(maxBytes));
      // Keep reading after the end of the tar data, because the gzip checksum comes last.
      reader.write(piece);
      onProgress(bytes);
    }
  } catch (error) {
    const code = errorCodeOf(error);
    if (code.startsWith('TAR_')) throw reader.damaged();
    throw code.startsWith('Z_')
      ? new FileSourceError(`${label} is damaged or cut off: pack it again`)
      : error;
  }
  if (!reader.isComplete) throw reader.damaged();
}

/** Passes the entries of uncompressed tar data to the handlers. */
class EntryReader {
  readonly #handlers: Handlers;
  readonly #parser = new Parser({
    maxMetaEntrySize: maxMetaBytes,
    platform: process.platform === 'win32' ? 'win32' : 'posix',
    onwarn: (code) => {
      // Without a call of `end`, this code only warns of an archive that has no entries.
      if (code !== 'TAR_BAD_ARCHIVE') throw this.damaged();
    },
  });
  #bytes = 0;
  #hasEntry = false;
  /** The bytes after the first null block, up to one block. The parser stops before them. */
  #lastBlock: Buffer | undefined;

  constructor(handlers: Handlers) {
    this.#handlers = handlers;
  }

  /** An archive ends with two null blocks. After a single one, entries may have been lost. */
  get isComplete(): boolean {
    return this.#lastBlock?.length === blockBytes && new Header(this.#lastBlock).nullBlock;
  }

  write(piece: Uint8Array): void {
    if (this.#lastBlock !== undefined) {
      this.#lastBlock = filledUp(this.#lastBlock, piece, blockBytes);
      return;
    }
    this.#parser.push(piece);
    for (let event = this.#parser.next(); event !== undefined; event = this.#parser.next()) {
      if (event.type === 'entry') this.#accept(event.entry);
      else if (event.type === 'body') this.#handlers.onContent(event.data);
      else if (event.type === 'end') {
        const rest = piece.subarray(this.#parser.offset - this.#bytes);
        this.#lastBlock = Buffer.from(rest.subarray(0, blockBytes));
      }
    }
    this.#bytes += piece.length;
  }

  damaged(): FileSourceError {
    const { label } = this.#handlers;
    return new FileSourceError(
      this.#hasEntry
        ? `${label} is damaged or cut off: pack it again, or unpack it yourself if tar can read it`
        : `${label} is not a tar archive: leave out unpack to bring the file as it is`,
    );
  }

  #accept(entry: EntryData): void {
    // Only a link may have a target in its header.
    if (entry.header.linkpath && entry.linkpath === undefined) throw this.damaged();
    const problem = entryProblem(entry);
    if (problem !== null) throw unsupportedArchiveError(this.#handlers.label, problem);
    this.#hasEntry = true;
    this.#handlers.onEntry(entry);
  }
}

function entryProblem({ type, path, ignore, extended }: EntryData): string | null {
  if (type === 'SparseFile' || /(?:^|\/)GNUSparseFile\.\d+\//.test(path))
    return 'has a sparse file';
  if (ignore) return `has ${path} as a kind of entry that is not supported`;
  // Names in other headers are checked only if they become a part of the bundle.
  if (extended instanceof Pax && !isUtf8Name(`${extended.path ?? ''}${extended.linkpath ?? ''}`))
    return 'has a name that is not UTF-8';
  return null;
}

/** Appends bytes of `piece` to `start`, up to a total of `size`. */
function filledUp(start: Buffer, piece: Uint8Array, size: number): Buffer {
  if (start.length === size) return start;
  return Buffer.concat([start, piece.subarray(0, size - start.length)]);
}

function otherFormat(start: Buffer): string | undefined {
  const hex = start.toString('hex');
  return Object.entries(otherFormats).find(([magic]) => hex.startsWith(magic))?.[1];
}

/** Decompresses gzip input. */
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
