import { inChunks } from '../store/store.ts';
import { etcdTxnLimits } from './conditional-writes.ts';

/** The room for a key, and for what else a transaction needs for each. */
const keyBytes = 2_000;

/** Like `inChunks`, with smaller parts if the values are so large that etcd would refuse them. */
export function chunksFittingTxn<T extends { readonly key: string; readonly value?: string }>(
  writes: readonly T[],
  maxSize: number,
): T[][] {
  const largest = writes.reduce(
    (most, { value = '' }) => Math.max(most, Buffer.byteLength(value)),
    0,
  );
  const fitting = Math.floor(etcdTxnLimits.maxBytes / (keyBytes + largest));
  return inChunks(writes, Math.max(1, Math.min(maxSize, fitting)));
}

/** etcd makes this many checks of rights in about a quarter of a second, and nothing else meanwhile. */
const maxChecks = 50_000;

/**
 * Returns how many keys one transaction may put on a lease with `leasedKeys` keys. For each put of a
 * worker without `keepsLease`, etcd checks its right to every key of the lease.
 */
export function maxPutsOnLease(leasedKeys: number): number {
  return Math.ceil(maxChecks / leasedKeys);
}
