import type { Revision } from '@muster/core/model/unit';
import { get } from '../store/store.ts';
import type { Get, KeyRange, RangePage, Store, StoredKey } from '../store/store.ts';

interface Pages extends Pick<Get, 'isSerializable'> {
  readonly ranges: readonly KeyRange[];
  readonly revision: Revision;
  readonly limit: number;
}

/** Returns all keys of the ranges at `revision`, given the first page of each range. */
export async function readAllPages(
  store: Pick<Store, 'txn'>,
  firstPages: readonly RangePage[],
  { ranges, ...options }: Pages,
): Promise<ReadonlyMap<string, StoredKey>> {
  const keys = new Map<string, StoredKey>();
  for (const [i, range] of ranges.entries()) {
    let page = firstPages[i];
    while (page !== undefined) {
      for (const stored of page.keys) keys.set(stored.key, stored);
      const last = page.keys.at(-1);
      if (!page.more || last === undefined) break;
      const rest: KeyRange = { key: `${last.key}\0`, end: range.end };
      [page] = (await store.txn({ success: [get(rest, options)] })).gets;
    }
  }
  return keys;
}
