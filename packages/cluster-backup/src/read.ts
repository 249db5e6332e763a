import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { pipeline } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { createGunzip } from 'node:zlib';
import { parseManifest, bundleLimits } from '@muster/core/files/manifest';
import type { Manifest } from '@muster/core/files/manifest';
import type { Digest } from '@muster/core/model/bundle';
import { storeFormat } from '@muster/core/model/releases';
import { InvalidInputError, messageOf, MusterError, tryOrNull } from '@muster/core/runtime/errors';
import { Header } from 'tar/core/raw';
import { decryptBackup, isAgeEncrypted } from './age.ts';
import { ByteReader } from './byte-reader.ts';
import {
  archiveEntryNames,
  checksumLine,
  FileOffsetIndex,
  tarBlockBytes,
  tarPaddingAfter,
} from './layout.ts';
import { backupVersionOf, isBackupManifest } from './manifest.ts';
import type { BackupManifest } from './manifest.ts';
import { verifySnapshotStream, isEtcdSnapshot } from './snapshot-check.ts';

export interface ReadBackupOptions {
  readonly path: string;
  /** The name of the file in error messages. Defaults to `path`. */
  readonly label?: string;
  /** Secret keys of age, or the texts of files with such keys. */
  readonly identities: readonly string[];
  /** Reports how much of the file has been read. */
  readonly onProgress?: ((bytes: number, totalBytes: number) => void) | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface CheckedBackup {
  /** Null if the file is a plain snapshot of etcd. */
  readonly manifest: BackupManifest | null;
  /** The SHA-256 of the file as it is stored, in hex. */
  readonly fileHash: string;
  readonly snapshotBytes: number;
  readonly bundles: readonly {
    readonly digest: Digest;
    /** The size of the bundle's files, including those that it shares with other bundles. */
    readonly bytes: number;
    /** The estimated disk space that the bundle needs in a store that has the preceding bundles. */
    readonly diskBytes: number;
  }[];
}

/** The estimated disk space for each file or folder, and for each directory entry. */
const overheadBytes = { inode: 4096, name: 200 };

/** Receives the parts of a backup. They are verified only once the whole file has been read. */
interface PartSink {
  /** Receives the snapshot of etcd. `bytes` is its size, or a lower bound of that. */
  snapshot(chunks: AsyncIterable<Uint8Array>, bytes: number): Promise<void>;
  bundle(manifest: Manifest, contents: AsyncIterable<Uint8Array>, bytes: number): Promise<void>;
}

/**
 * Reads a backup or a plain snapshot to its end and checks it. It writes nothing.
 * @throws {InvalidInputError} with what is wrong, and the remedy
 */
export function checkBackup(options: ReadBackupOptions): Promise<CheckedBackup> {
  return readBackup(options, { snapshot: drain, bundle: (_, contents) => drain(contents) });
}

/** Like `checkBackup`, but the parts go to `sink`. */
export async function readBackup(
  options: ReadBackupOptions,
  sink: PartSink,
): Promise<CheckedBackup> {
  const { path, label = path, identities, onProgress, signal } = options;
  const unreadable = (error: unknown): never => {
    throw new InvalidInputError(`cannot read ${label}: ${messageOf(error)}`, { cause: error });
  };
  const { size } = await stat(path).catch(unreadable);
  const file = createReadStream(path, { highWaterMark: 256 * 1024 });
  const hash = createHash('sha256');
  async function* raw(): AsyncGenerator<Uint8Array> {
    try {
      for await (const chunk of file) {
        hash.update(chunk);
        onProgress?.(file.bytesRead, size);
        yield chunk;
      }
    } catch (error) {
      unreadable(error);
    }
  }
  /** Passes chunks on, and reports any error of decryption or decompression as a damaged file. */
  async function* layer(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    try {
      for await (const chunk of chunks) {
        signal?.throwIfAborted();
        yield chunk;
      }
    } catch (error) {
      signal?.throwIfAborted();
      throw error instanceof MusterError ? error : damaged(label);
    }
  }
  try {
    const whole = new ByteReader(layer(raw()));
    let reader = whole;
    if (isAgeEncrypted(await reader.peek(tarBlockBytes), label)) {
      reader = new ByteReader(layer(decryptBackup(reader, identities, label)));
    }
    if ((await reader.peek(2)).toString('hex') === '1f8b') {
      const gunzip = createGunzip({ chunkSize: 256 * 1024 });
      // The callback can ignore errors: they destroy the gzip stream, and so reach its reader.
      reader = new ByteReader(layer(pipeline(reader.take(), gunzip, () => undefined)));
    }
    const parts = isEtcdSnapshot(await reader.peek(tarBlockBytes))
      ? await readSnapshot(reader, size, sink, label)
      : await readArchive(new TarReader(reader, label), sink, label);
    // Read to the very end, because only there do gzip and age verify their checksums.
    await drain(reader.take());
    await drain(whole.take());
    return { ...parts, fileHash: hash.digest('hex') };
  } finally {
    file.destroy();
  }
}

type Parts = Omit<CheckedBackup, 'fileHash'>;

async function readSnapshot(
  reader: ByteReader,
  fileBytes: number,
  sink: PartSink,
  label: string,
): Promise<Parts> {
  let snapshotBytes = 0;
  async function* counted(): AsyncGenerator<Uint8Array> {
    for await (const chunk of reader.take()) {
      snapshotBytes += chunk.length;
      yield chunk;
    }
  }
  const mismatch = (): Error =>
    new InvalidInputError(
      `${label} does not end with its checksum, so it is damaged, cut off, or copied from etcd's directory: take a file of "musterctl backup" or "etcdctl snapshot save"`,
    );
  await sink.snapshot(verifySnapshotStream(counted(), mismatch), fileBytes);
  return { manifest: null, snapshotBytes, bundles: [] };
}

async function readArchive(tar: TarReader, sink: PartSink, label: string): Promise<Parts> {
  if ((await tar.nextName()) !== archiveEntryNames.manifest) throw notBackup(label);
  const manifest = manifestIn(await tar.small(archiveEntryNames.manifest), label);
  const snapshot = await tar.open(archiveEntryNames.snapshot);
  const checked = verifySnapshotStream(snapshot.chunks, () => damaged(label));
  await sink.snapshot(checked, snapshot.bytes);
  const index = new FileOffsetIndex();
  const bundles = [];
  for (;;) {
    const [, digest] = /^files\/([0-9a-f]{64})\//.exec((await tar.nextName()) ?? '') ?? [];
    if (digest === undefined) break;
    const stored = await tar.small(archiveEntryNames.bundleManifest(digest));
    const bundle = tryOrNull(() => parseManifest(stored, digest));
    if (bundle === null) throw damaged(label);
    const { chunks, bytes } = await tar.open(archiveEntryNames.bundleContents(digest));
    const added = index.add(bundle);
    if (bytes !== added.bytes) throw damaged(label);
    await sink.bundle(bundle, chunks, bytes);
    const { entries, encoded } = bundle;
    const inodes = added.files.length + entries.filter(({ type }) => type !== 'file').length;
    const overhead = inodes * overheadBytes.inode + entries.length * overheadBytes.name;
    bundles.push({ digest, bytes: bundle.bytes, diskBytes: bytes + encoded.length + overhead });
  }
  const { sums } = tar;
  if ((await tar.small(archiveEntryNames.sums)).toString() !== sums) throw damaged(label);
  return { manifest, snapshotBytes: snapshot.bytes, bundles };
}

/** Reads the files of a tar archive, each only under the name that is expected next. */
class TarReader {
  /** The lines of `SHA256SUMS` for the files that have been read. */
  sums = '';
  readonly #reader: ByteReader;
  readonly #label: string;

  constructor(reader: ByteReader, label: string) {
    this.#reader = reader;
    this.#label = label;
  }

  async nextName(): Promise<string | undefined> {
    return (await this.#nextHeader())?.path;
  }

  /** Opens the archive's next file. Its chunks must be read to the end before the next call. */
  async open(name: string): Promise<{ bytes: number; chunks: AsyncIterable<Uint8Array> }> {
    const header = await this.#nextHeader();
    if (header?.path !== name || header.size === undefined) throw damaged(this.#label);
    await drain(this.#reader.take(tarBlockBytes));
    return { bytes: header.size, chunks: this.#content(name, header.size) };
  }

  async small(name: string): Promise<Buffer> {
    const { bytes, chunks } = await this.open(name);
    if (bytes > bundleLimits.manifestBytes) throw damaged(this.#label);
    return buffer(chunks);
  }

  /** Peeks at the next block. Returns null if it is not the header of a regular file. */
  async #nextHeader(): Promise<Header | null> {
    const block = await this.#reader.peek(tarBlockBytes);
    const header = tryOrNull(() => new Header(block));
    return header?.cksumValid && header.type === 'File' ? header : null;
  }

  async *#content(name: string, size: number): AsyncGenerator<Uint8Array> {
    const hash = createHash('sha256');
    let bytes = 0;
    for await (const chunk of this.#reader.take(size)) {
      hash.update(chunk);
      bytes += chunk.length;
      yield chunk;
    }
    if (bytes < size) throw damaged(this.#label);
    await drain(this.#reader.take(tarPaddingAfter(size)));
    this.sums += checksumLine(hash.digest('hex'), name);
  }
}

function manifestIn(text: Buffer, label: string): BackupManifest {
  let json: unknown;
  try {
    json = JSON.parse(text.toString());
  } catch {
    throw damaged(label);
  }
  if (isBackupManifest(json)) return json;
  const format = backupVersionOf(json) ?? 0;
  if (format <= storeFormat) throw notBackup(label);
  throw new InvalidInputError(
    `${label} has format ${format}, and this muster reads only formats up to ${storeFormat}: install a newer muster`,
  );
}

function damaged(label: string): InvalidInputError {
  return new InvalidInputError(
    `${label} is damaged or cut off: copy it again, or take another backup`,
  );
}

function notBackup(label: string): InvalidInputError {
  return new InvalidInputError(
    `${label} is neither a backup of muster nor a snapshot of etcd: name a file as "musterctl backup" has written it`,
  );
}

async function drain(chunks: AsyncIterable<Uint8Array>): Promise<void> {
  const source = chunks[Symbol.asyncIterator]();
  while ((await source.next()).done !== true);
}
