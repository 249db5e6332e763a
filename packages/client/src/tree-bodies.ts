import { promisify } from 'node:util';
import { gunzip, gzip } from 'node:zlib';
import { InvalidInputError } from '@muster/core';
import { parseManifest, selectedFiles, treeLimits } from '@muster/core/files';
import type { Digest, FileStream, Manifest, Selection } from '@muster/core/files';
import { collectBody } from './read-response.ts';

/** A manifest is text, half of it hex digits, so gzip always makes a large one smaller. */
export const maxPackedManifestBytes = treeLimits.manifestBytes;

/** More than any selection or answer in JSON needs. */
const maxShortBytes = 1024 * 1024;

/** musterctl sends a manifest twice, and a keeper sends it to many machines. */
const packed = new WeakMap<Manifest, Promise<Uint8Array>>();

/** Returns the form in which a manifest travels. */
export function packManifest(manifest: Manifest): Promise<Uint8Array> {
  const bytes = packed.get(manifest) ?? promisify(gzip)(manifest.encoded, { level: 1 });
  packed.set(manifest, bytes);
  return bytes;
}

/** @throws {InvalidInputError} unless it is the valid manifest with this digest */
export async function unpackManifest(bytes: Uint8Array, digest: Digest): Promise<Manifest> {
  const options = { maxOutputLength: treeLimits.manifestBytes, chunkSize: 256 * 1024 };
  const encoded = await promisify(gunzip)(bytes, options).catch((cause: unknown) => {
    throw new InvalidInputError('the manifest is not in gzip, or is larger than 64M', { cause });
  });
  return parseManifest(encoded, digest);
}

export async function readManifest(
  answer: AsyncIterable<Uint8Array>,
  digest: Digest,
): Promise<Manifest> {
  return unpackManifest(await gather(answer, maxPackedManifestBytes), digest);
}

/** @throws {InvalidInputError} if the answer does not fit the manifest */
export async function readSelection(
  answer: AsyncIterable<Uint8Array>,
  manifest: Manifest,
): Promise<Selection> {
  const selection = new Uint8Array(await gather(answer));
  selectedFiles(manifest, selection);
  return selection;
}

export async function* uploadOf(
  manifest: Uint8Array,
  files: FileStream,
): AsyncGenerator<Uint8Array> {
  const length = Buffer.alloc(4);
  length.writeUInt32BE(manifest.length);
  yield Buffer.concat([length, manifest, files.selection]);
  yield* files.chunks;
}

/** The answer may come from a worker, which is not trusted with this machine's memory. */
export function gather(
  answer: AsyncIterable<Uint8Array>,
  maxBytes = maxShortBytes,
): Promise<Buffer> {
  const tooLong = (): Error => new InvalidInputError(`the answer has more than ${maxBytes} bytes`);
  return collectBody(answer, { maxBytes, tooLong });
}
