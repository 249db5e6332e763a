import type { Revision } from '@muster/core';
import { createKeyBuilder } from '../records/keys.ts';
import type { Store } from '../store/store.ts';
import { newestKeyGetOp } from '../view/watch-lag.ts';

/** The records whose loss in a restore does harm, because the cluster cannot derive them again. */
const kinds = ['unit', 'project', 'limits', 'runs', 'credential', 'holder', 'home'] as const;

/**
 * Returns a text that changes with each write or removal of an important record or a join token,
 * and the revision at which it was read.
 * @throws {StoreUnavailableError}
 */
export async function readImportantRecordsVersion(
  store: Store,
  prefix: string,
): Promise<{ readonly version: string; readonly revision: Revision }> {
  const keys = createKeyBuilder(prefix);
  const ranges = [...kinds.map((kind) => keys.range(kind)), keys.tokens];
  const { gets, revision } = await store.txn({ success: ranges.map(newestKeyGetOp) });
  const parts = gets.map(({ count, keys: [newest] }) => `${count}:${newest?.modRevision ?? 0}`);
  return { version: parts.join(), revision };
}
