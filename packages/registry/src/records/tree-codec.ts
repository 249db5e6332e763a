import { parseRecord } from '@muster/core';
import type { Parsed } from '@muster/core';
import type { Digest, Keepers, Tree, TreeCopy } from '@muster/core/files';
import type { StoredKey } from '../store/store.ts';

export function encodeTree(tree: Omit<Tree, 'digest' | 'modRevision'>, nonce: string): string {
  const { bytes, files, isSafe, downloads } = tree;
  return JSON.stringify({ bytes, files, isSafe, downloads, nonce });
}

export function parseTree(digest: Digest, { value, modRevision }: StoredKey): Parsed<Tree> {
  return parseRecord(value, (f) => ({
    digest,
    bytes: f.count('bytes'),
    files: f.count('files'),
    isSafe: f.flag('isSafe'),
    downloads: f.listOfTexts('downloads'),
    modRevision,
  }));
}

export function encodeKeepers({ machines }: Pick<Keepers, 'machines'>, nonce: string): string {
  return JSON.stringify({ machines, nonce });
}

export function parseKeepers({ value, modRevision }: StoredKey): Parsed<Keepers> {
  return parseRecord(value, (f) => ({ machines: f.listOfTexts('machines'), modRevision }));
}

/** The key says everything, so any value counts. */
export function parseCopy(
  { machine, digest }: Pick<TreeCopy, 'machine' | 'digest'>,
  { modRevision }: StoredKey,
): Parsed<TreeCopy> {
  return { type: 'parsed', record: { machine, digest, modRevision } };
}
