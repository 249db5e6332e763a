import { inChunks } from '../store/store.ts';
import { etcdTxnLimits } from './conditional-writes.ts';

/** The bytes reserved for each key and its overhead in a transaction. */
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

/** etcd makes this many permission checks in about 0.25 s, and is blocked meanwhile. */
const maxChecks = 50_000;

/**
 * Returns how many keys one transaction may put on a lease with `leasedKeys` keys. For each put of
 * a worker without `keepsLease`, etcd checks its right to every key of the lease.
 */
export function maxPutsOnLease(leasedKeys: number): number {
  return Math.ceil(maxChecks / leasedKeys);
}
