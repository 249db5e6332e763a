import type { BundleReplicas, Bundle, BundleCopyRecord } from '@muster/core/model/bundle';
import type { ParseResult } from '@muster/core/text/json-fields';
import type { StoredKey } from '../store/store.ts';
import * as field from './fields.ts';
import { namedCodec, singletonCodec } from './table-codec.ts';

export const { encode: encodeBundle, parse: parseBundle } = namedCodec<Bundle, 'digest'>('digest', {
  bytes: field.count,
  files: field.count,
  isSafe: field.flag,
  downloads: field.texts,
  heldAt: field.optional(field.count),
  deployerOf: field.optional(field.text),
});

export const { encode: encodeBundleReplicas, parse: parseBundleReplicas } =
  singletonCodec<BundleReplicas>({
    machines: field.texts,
  });

/** Parses the record that a machine has a bundle. The key has all data, so the value is ignored. */
export function parseBundleCopy(
  { machine, digest }: Pick<BundleCopyRecord, 'machine' | 'digest'>,
  { modRevision }: StoredKey,
): ParseResult<BundleCopyRecord> {
  return { type: 'parsed', record: { machine, digest, modRevision } };
}
