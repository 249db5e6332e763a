import type { Revision } from '@muster/core';
import { get } from '../store/store.ts';
import type { KeyRange, RangePage, Store, StoredKey } from '../store/store.ts';

/** Reads the next page of a range at the same revision. Returns undefined after the last page. */
async function nextPage(
  store: Store,
  page: RangePage,
  { range, revision, limit }: { range: KeyRange; revision: Revision; limit: number },
): Promise<RangePage | undefined> {
  const last = page.keys.at(-1);
  if (!page.more || last === undefined) return undefined;
  const rest = { key: `${last.key}\0`, end: range.end };
  const { gets } = await store.txn({ success: [get(rest, { limit, revision })] });
  return gets[0];
}

/** Reads the rest of each range. @param firstPages - one for each range, read at `revision` */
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
      page = await nextPage(store, page, { range, revision, limit });
    }
  }
  return keys;
}
