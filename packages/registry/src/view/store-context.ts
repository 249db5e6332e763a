import type { Clock, Log } from '@muster/core';
import type { Keys } from '../records/keys.ts';
import type { Store } from '../store/store.ts';
import type { StoreIdentityCheck } from './store-identity.ts';

/** All parts of one registry share these. */
export interface StoreContext {
  readonly store: Store;
  readonly identity: StoreIdentityCheck;
  readonly keys: Keys;
  readonly clock: Clock;
  readonly log: Log;
}
