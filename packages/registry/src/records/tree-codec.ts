import type { ParseResult } from '@muster/core';
import type { Keepers, Tree, TreeReplicaRecord } from '@muster/core/files';
import type { StoredKey } from '../store/store.ts';
import * as field from './fields.ts';
import { namedCodec, singletonCodec } from './table-codec.ts';

export const { encode: encodeTree, parse: parseTree } = namedCodec<Tree, 'digest'>('digest', {
  bytes: field.count,
  files: field.count,
  isSafe: field.flag,
  downloads: field.texts,
});

export const { encode: encodeKeepers, parse: parseKeepers } = singletonCodec<Keepers>({
  machines: field.texts,
});

/** Parses the record that a machine has a tree. The key has all data, so the value is ignored. */
export function parseTreeCopy(
  { machine, digest }: Pick<TreeReplicaRecord, 'machine' | 'digest'>,
  { modRevision }: StoredKey,
): ParseResult<TreeReplicaRecord> {
  return { type: 'parsed', record: { machine, digest, modRevision } };
}
