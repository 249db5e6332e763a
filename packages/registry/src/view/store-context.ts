import { StoreUnavailableError } from '@muster/core/runtime/errors';
import type { ClockAndLog } from '@muster/core/runtime/log';
import type { EtcdKeyBuilder } from '../records/keys.ts';
import type { KeyRange, RangePage, Store } from '../store/store.ts';
import { get } from '../store/store.ts';
import type { StoreIdentityCheck } from './store-identity.ts';

/** The dependencies that all parts of one registry share. */
export interface StoreContext extends ClockAndLog {
  readonly store: Store;
  readonly identity: StoreIdentityCheck;
  readonly keys: EtcdKeyBuilder;
}

/** Reads ranges at one revision. Fails if the store was wiped, instead of returning no keys. */
export async function readUnlessStoreWiped(
  { store, identity }: StoreContext,
  ranges: readonly KeyRange[],
  limit = 0,
): Promise<readonly RangePage[]> {
  await identity.ensure();
  const success = ranges.map((range) => get(range, { limit }));
  const { succeeded, gets } = await store.txn({ compare: [identity.fence()], success });
  if (succeeded) return gets;
  await identity.verify();
  throw new StoreUnavailableError('etcd: its data changed while it was read');
}
