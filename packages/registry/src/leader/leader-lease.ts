import { lostTermKeptMs } from '@muster/core/model/cluster';
import type { Revision } from '@muster/core/model/unit';
import { encodeLostTerm } from '../records/lost-term-codec.ts';
import { put } from '../store/store.ts';
import type { StoreContext } from '../view/store-context.ts';

export interface LeaderTtls {
  readonly ttlSeconds: number;
  /** The lease is extended only if this is more than `ttlSeconds`. */
  readonly extendedTtlSeconds: number;
}

export interface LeaderLease {
  readonly id: string;
  readonly ttlMs: number;
  readonly isExtended: boolean;
  /** The monotonic time in ms at which the grant or the last answered renewal was sent. */
  renewedAt: number;
}

export async function grantLeaderLease(
  { store, clock }: StoreContext,
  { ttlSeconds, extendedTtlSeconds }: LeaderTtls,
  isExtended: boolean,
): Promise<LeaderLease> {
  const renewedAt = clock.monotonic();
  const granted = await store.grantLease(isExtended ? extendedTtlSeconds : ttlSeconds);
  return { id: granted.lease, ttlMs: granted.ttlSeconds * 1000, isExtended, renewedAt };
}

/**
 * Stores that a leader has lost its term. etcd removes the record, so no wall clock is involved.
 * @param lostAt - is a monotonic time in ms
 */
export async function recordLostTerm(
  { store, keys, identity, clock }: StoreContext,
  { machine, fence, lostAt }: { machine: string; fence: Revision; lostAt: number },
): Promise<void> {
  const leftMs = lostAt + lostTermKeptMs - clock.monotonic();
  if (leftMs <= 0) return;
  const { lease } = await store.grantLease(Math.ceil(leftMs / 1000));
  const success = [put(keys.lostTerm(String(fence)), encodeLostTerm({ machine }), lease)];
  await store.txn({ compare: [identity.fence()], success });
}
