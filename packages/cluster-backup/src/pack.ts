import { createHash } from 'node:crypto';
import { pipeline, Readable } from 'node:stream';
import { createGzip } from 'node:zlib';
import type { Manifest } from '@muster/core/files/manifest';
import { buildSelection } from '@muster/core/files/selection';
import type { FileSelection } from '@muster/core/files/selection';
import type { GzipLevel } from '@muster/core/interfaces/bundle-store';
import { inflate } from '@muster/files/stream/inflate';
import { Header } from 'tar/core/raw';
import {
  archiveEntryNames,
  checksumLine,
  FileOffsetIndex,
  tarBlockBytes,
  tarPaddingAfter,
} from './layout.ts';
import type { BackupManifest } from './manifest.ts';

type Chunks = Iterable<Uint8Array> | AsyncIterable<Uint8Array>;

interface BackupContents {
  readonly manifest: BackupManifest;
  /** The snapshot of etcd. `bytes` includes the checksum at its end. */
  readonly snapshot: { readonly bytes: number; readonly chunks: Chunks };
  readonly bundles: Iterable<BundleToPack> | AsyncIterable<BundleToPack>;
}

export interface BundleToPack {
  readonly manifest: Manifest;
  /** Works like `BundleStore.send`. */
  readonly send: (selection: FileSelection) => AsyncIterable<Uint8Array>;
}

/**
 * Yields the bytes of a backup. The contents are read only as fast as the output is consumed, and
 * compressed on another thread. If a part fails, the gzip stream is left unterminated.
 */
export async function* packBackup(
  contents: BackupContents,
  signal: AbortSignal,
  level: GzipLevel = 1,
): AsyncGenerator<Uint8Array> {
  const tar = Readable.from(archiveOf(contents, signal), { objectMode: false });
  // The callback can ignore errors: they destroy the gzip stream, and so reach its reader.
  yield* pipeline(tar, createGzip({ level, chunkSize: 64 * 1024 }), () => undefined);
}

async function* archiveOf(
  { manifest, snapshot, bundles }: BackupContents,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  let sums = '';
  async function* file(path: string, size: number, chunks: Chunks): AsyncGenerator<Uint8Array> {
    const header = Buffer.alloc(tarBlockBytes);
    const mtime = new Date(manifest.savedAt);
    new Header({ path, size, mtime, type: 'File', mode: 0o600, uid: 0, gid: 0 }).encode(header);
    yield header;
    const hash = createHash('sha256');
    let bytes = 0;
    for await (const chunk of chunks) {
      signal.throwIfAborted();
      hash.update(chunk);
      bytes += chunk.length;
      yield chunk;
    }
    if (bytes !== size) throw new Error(`${path} has ${bytes} bytes instead of ${size}`);
    yield Buffer.alloc(tarPaddingAfter(size));
    sums += checksumLine(hash.digest('hex'), path);
  }
  const small = (path: string, content: Uint8Array): Chunks =>
    file(path, content.length, [content]);

  yield* small(archiveEntryNames.manifest, Buffer.from(`${JSON.stringify(manifest, null, 2)}\n`));
  yield* file(archiveEntryNames.snapshot, snapshot.bytes, snapshot.chunks);
  const index = new FileOffsetIndex();
  for await (const bundle of bundles) {
    const { digest, encoded } = bundle.manifest;
    yield* small(archiveEntryNames.bundleManifest(digest), encoded);
    const { files, bytes } = index.add(bundle.manifest);
    const wanted = new Set(files);
    const selection = buildSelection(bundle.manifest, (entry) => wanted.has(entry));
    const contents = inflate(bundle.send(selection), files, signal);
    yield* file(archiveEntryNames.bundleContents(digest), bytes, contents);
  }
  yield* small(archiveEntryNames.sums, Buffer.from(sums));
  yield Buffer.alloc(2 * tarBlockBytes);
}
