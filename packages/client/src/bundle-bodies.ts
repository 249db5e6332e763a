import { promisify } from 'node:util';
import { gunzip, gzip } from 'node:zlib';
import { parseManifest, bundleLimits } from '@muster/core/files/manifest';
import type { Manifest } from '@muster/core/files/manifest';
import { selectedFiles } from '@muster/core/files/selection';
import type { FileSelection } from '@muster/core/files/selection';
import type { BundleContentStream } from '@muster/core/interfaces/bundle-store';
import type { Digest } from '@muster/core/model/bundle';
import { collectBytes } from '@muster/core/runtime/collect-bytes';
import { InvalidInputError } from '@muster/core/runtime/errors';

/** A manifest is text, half of it hex digits, so gzip always makes a large one smaller. */
export const maxGzippedManifestBytes = bundleLimits.manifestBytes;

/** The size limit for a file selection or a JSON response, which is more than either needs. */
const maxShortBytes = 1024 * 1024;

/**
 * Caches compressed manifests: musterctl sends each twice, and a bundle replica to many machines.
 */
const packed = new WeakMap<Manifest, Promise<Uint8Array>>();

/** Compresses a manifest with gzip for sending. */
export function gzipManifest(manifest: Manifest): Promise<Uint8Array> {
  return packed.getOrInsertComputed(manifest, () =>
    promisify(gzip)(manifest.encoded, { level: 1 }),
  );
}

/** @throws {InvalidInputError} unless the bytes are a valid manifest with this digest */
export async function gunzipManifest(bytes: Uint8Array, digest: Digest): Promise<Manifest> {
  const options = { maxOutputLength: bundleLimits.manifestBytes, chunkSize: 256 * 1024 };
  const encoded = await promisify(gunzip)(bytes, options).catch((cause: unknown) => {
    throw new InvalidInputError('the manifest is not in gzip, or is larger than 64M', { cause });
  });
  return parseManifest(encoded, digest);
}

export async function readManifest(
  answer: AsyncIterable<Uint8Array>,
  digest: Digest,
): Promise<Manifest> {
  return gunzipManifest(await collectLimitedBody(answer, maxGzippedManifestBytes), digest);
}

/** @throws {InvalidInputError} if the answer does not fit the manifest */
export async function readFileSelection(
  answer: AsyncIterable<Uint8Array>,
  manifest: Manifest,
): Promise<FileSelection> {
  const selection = new Uint8Array(await collectLimitedBody(answer));
  selectedFiles(manifest, selection);
  return selection;
}

/** Returns the bytes of an upload before compression. */
export function uploadSize(manifest: Manifest, { selection }: BundleContentStream): number {
  const files = selectedFiles(manifest, selection);
  return files.reduce((sum, { size }) => sum + size, manifest.encoded.length);
}

export async function* encodeBundleUpload(
  manifest: Uint8Array,
  files: BundleContentStream,
): AsyncGenerator<Uint8Array> {
  const length = Buffer.alloc(4);
  length.writeUInt32BE(manifest.length);
  yield Buffer.concat([length, manifest, files.selection]);
  yield* files.chunks;
}

/** Collects a body up to a size limit, because an untrusted worker could exhaust the memory. */
export async function collectLimitedBody(
  answer: AsyncIterable<Uint8Array>,
  maxBytes = maxShortBytes,
): Promise<Buffer> {
  const body = await collectBytes(answer, maxBytes);
  if (body === null) throw new InvalidInputError(`the answer has more than ${maxBytes} bytes`);
  return body;
}
