import { promisify } from 'node:util';
import { gunzip, gzip } from 'node:zlib';
import { InvalidInputError } from '@muster/core';
import { parseManifest, treeLimits } from '@muster/core/files';
import type { Digest, Manifest } from '@muster/core/files';

/** A manifest is text, half of it hex digits, so gzip always makes a large one smaller. */
export const maxPackedManifestBytes = treeLimits.manifestBytes;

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
