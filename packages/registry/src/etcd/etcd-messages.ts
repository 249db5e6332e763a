import type { KeyRange } from '../store/store.ts';

/** Conversions between the types in `store.ts` and etcd's messages. */

/**
 * Reads an int64 of a message.
 * @throws {RangeError} beyond 2^53, which etcd's revisions never reach
 */
export function revisionFromInt64(int64: string | number): number {
  const value = Number(int64);
  if (!Number.isSafeInteger(value)) throw new RangeError(`etcd revision ${int64} is out of range`);
  return value;
}

/** Returns the fields `key` and `range_end` of etcd's requests. */
export function rangeRequestBounds(range: KeyRange): { key: Buffer; range_end?: Buffer } {
  const key = Buffer.from(range.key);
  return range.end === null ? { key } : { key, range_end: Buffer.from(range.end) };
}
