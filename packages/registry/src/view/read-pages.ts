import type { Revision } from '@muster/core';
import { get } from '../store/store.ts';
import type { KeyRange, RangePage, Store, StoredKey } from '../store/store.ts';

/** Returns all keys of the ranges at `revision`, given the first page of each range. */
export async function readAllPages(
  store: Store,
  firstPages: readonly RangePage[],
  { ranges, revision, limit }: { ranges: readonly KeyRange[]; revision: Revision; limit: number },
): Promise<ReadonlyMap<string, StoredKey>> {
  const keys = new Map<string, StoredKey>();
  for (const [i, range] of ranges.entries()) {
    let page = firstPages[i];
    while (page !== undefined) {
      for (const stored of page.keys) keys.set(stored.key, stored);
      const last = page.keys.at(-1);
      if (!page.more || last === undefined) break;
      const rest: KeyRange = { key: `${last.key}\0`, end: range.end };
      [page] = (await store.txn({ success: [get(rest, { limit, revision })] })).gets;
    }
  }
  return keys;
}
