import type { Revision } from '@muster/core';
import { get } from '../store/store.ts';
import type { KeyRange, Page, Store } from '../store/store.ts';

/** Reads the keys of a range that follow a page, at the same revision. undefined: there are none. */
export async function nextPage(
  store: Store,
  page: Page,
  { range, revision, limit }: { range: KeyRange; revision: Revision; limit: number },
): Promise<Page | undefined> {
  const last = page.keys.at(-1);
  if (!page.more || last === undefined) return undefined;
  const rest = { key: `${last.key}\0`, end: range.end };
  const { gets } = await store.txn({ success: [get(rest, { limit, revision })] });
  return gets[0];
}
