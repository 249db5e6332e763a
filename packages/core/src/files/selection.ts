import { InvalidInputError } from '../runtime/errors.ts';
import type { FileEntry, Manifest } from './manifest.ts';

/** A subset of a bundle's files, as a bitmap with one bit per manifest entry, lowest bit first. */
export type FileSelection = Uint8Array;

/** Builds a selection. `isWanted` is called for each file, in the order of the manifest. */
export function buildSelection(
  { entries }: Manifest,
  isWanted: (file: FileEntry) => boolean,
): FileSelection {
  const selection = new Uint8Array(Math.ceil(entries.length / 8));
  for (const [i, entry] of entries.entries()) {
    if (entry.type !== 'file' || !isWanted(entry)) continue;
    selection[i >> 3] = (selection[i >> 3] ?? 0) | (1 << (i & 7));
  }
  return selection;
}

/**
 * Returns the files in the order of the manifest, which is their order in a stream.
 * @throws {InvalidInputError} if the selection was not made for this manifest
 */
export function selectedFiles(manifest: Manifest, selection: FileSelection): FileEntry[] {
  const files = manifest.entries.filter(
    (entry, i): entry is FileEntry =>
      entry.type === 'file' && ((selection[i >> 3] ?? 0) & (1 << (i & 7))) !== 0,
  );
  const found = new Set(files);
  const again = buildSelection(manifest, (file) => found.has(file));
  if (Buffer.compare(again, selection) === 0) return files;
  throw new InvalidInputError('the selection of files does not fit the manifest');
}
