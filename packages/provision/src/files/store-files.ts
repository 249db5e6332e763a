import { existsSync } from 'node:fs';
import { readdir, rm, rmdir } from 'node:fs/promises';
import { join } from 'node:path';
import { fallbackOnErrorCodes } from '@muster/core/runtime/errors';
import { isJsonObject } from '@muster/core/text/json-fields';
import { StateFile } from '@muster/host/state-files/state-file';
import type { BundleTimestampsByDigest } from './bundle-parts.ts';

export function bundleStoreDirectory(state: string): string {
  return join(state, 'files');
}

/** Lists the complete bundles without opening the store, which would wipe musterd's transfers. */
export async function listStoredBundles(state: string): Promise<string[]> {
  const bundles = join(bundleStoreDirectory(state), 'trees');
  return (await namesIn(bundles)).filter((digest) => existsSync(join(bundles, digest, 'manifest')));
}

function namesIn(path: string): Promise<string[]> {
  return readdir(path).catch(fallbackOnErrorCodes(['ENOENT'], []));
}

/**
 * Removes the bundle store and its timestamps. Neither musterd nor any unit may be running.
 * @param mayHaveOnlyCopies - if true, a store that contains bundles is kept
 */
export async function removeBundleStore(
  state: string,
  { mayHaveOnlyCopies }: { readonly mayHaveOnlyCopies: boolean },
): Promise<'kept' | 'removed'> {
  const directory = bundleStoreDirectory(state);
  if (mayHaveOnlyCopies && (await namesIn(join(directory, 'trees'))).length > 0) return 'kept';
  for (const name of await namesIn(directory))
    await rm(join(directory, name), { recursive: true, force: true });
  // The directory may be a mount point, or a link to another disk.
  await rmdir(directory).catch(fallbackOnErrorCodes(['ENOENT', 'EBUSY', 'ENOTDIR'], undefined));
  await rm(openBundleTimestampsFile(state).path, { force: true });
  return 'removed';
}

export function openBundleTimestampsFile(state: string): StateFile<BundleTimestampsByDigest> {
  return new StateFile(join(state, 'files.json'), (value) => (areNotes(value) ? value : null));
}

function areNotes(value: unknown): value is BundleTimestampsByDigest {
  return isJsonObject(value) && Object.values(value).every(isNote);
}

function isNote(note: unknown): boolean {
  if (!isJsonObject(note) || typeof note['checkedAt'] !== 'number') return false;
  return note['spareSince'] === null || typeof note['spareSince'] === 'number';
}
