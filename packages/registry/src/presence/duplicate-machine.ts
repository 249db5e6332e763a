import type { Machine } from '@muster/core/model/machine';
import { DuplicateMachineError } from '@muster/core/runtime/errors';
import type { PresenceRecord } from '../records/codec.ts';
import { renewalDeadlineMs } from '../store/renewal-times.ts';
import type { StoredKey } from '../store/store.ts';
import type { StoreContext } from '../view/store-context.ts';

/** The presence record that is stored under this machine's machine-id. */
export interface StoredPresence {
  readonly stored: StoredKey;
  /** The parsed record, or null if it is malformed. */
  readonly record: PresenceRecord | null;
}

interface DuplicateCheckOptions extends Pick<StoreContext, 'store' | 'clock' | 'log'> {
  /** The stored presence record, or null if there is none. */
  readonly present: StoredPresence | null;
  /** The boot id of this machine. */
  readonly bootId: string;
  readonly ttlSeconds: number;
  readonly closing: AbortSignal;
}

const pollMs = 200;

/**
 * Checks that no other running machine has the same machine-id. One exists if the presence record
 * of another boot is still being renewed. A cloned disk contains all tokens, so only time
 * distinguishes a clone from a reboot. The check passes when the lease was not renewed for half its
 * time to live.
 *
 * A single renewal proves nothing. The last renewal of an earlier boot may arrive late, in several
 * copies, and each new leader of etcd restarts all leases. A running machine renews its lease again
 * after that, in the same raft term.
 * @throws {DuplicateMachineError}
 */
export async function detectDuplicateMachine(options: DuplicateCheckOptions): Promise<void> {
  const { store, clock, log, present, bootId, ttlSeconds, closing } = options;
  const other = present?.record?.machine ?? null;
  if (present === null || other?.bootId === bootId) return;
  const { lease, key } = present.stored;
  // After a graceful stop nobody renews the record. A machine that is still shutting down does.
  const isStopped = other !== null && other.awaySince !== null && other.isShuttingDown !== true;
  if (lease === null || isStopped) return;
  const first = await store.leaseLeft(lease);
  if (first === null) return;
  const ttlMs = Math.max(first.grantedSeconds, ttlSeconds) * 1000;
  const waitMs = ttlMs / 2;
  log.info({ key, waitMs }, 'another boot is registered: checking whether it is alive');
  let before = { leftSeconds: first.leftSeconds, at: clock.monotonic() };
  let renewed: { at: number; raftTerm: number } | null = null;
  while (clock.monotonic() < before.at + waitMs && !closing.aborted) {
    await clock.sleep(pollMs, closing);
    const passedMs = clock.monotonic() - before.at;
    const left = await store.leaseLeft(lease);
    if (left === null) return;
    if (!wasLeaseRenewed(before, left, passedMs)) continue;
    before = { leftSeconds: left.leftSeconds, at: clock.monotonic() };
    const { raftTerm = 0 } = left;
    // A lagging member reports an earlier raft term, so only a higher term restarts the count.
    if (renewed === null || raftTerm > renewed.raftTerm) renewed = { at: before.at, raftTerm };
    if (before.at - renewed.at > renewalDeadlineMs(ttlMs)) throw duplicate(key, other);
  }
}

/**
 * Whether a lease has more time left than is possible without a renewal. Both values are whole
 * seconds, rounded down, so the number need not grow if the lease is renewed within a second.
 * @param passedMs - time from the response with `before` to the request for `left`
 */
export function wasLeaseRenewed(
  before: { readonly leftSeconds: number },
  left: { readonly leftSeconds: number },
  passedMs: number,
): boolean {
  return left.leftSeconds * 1000 >= (before.leftSeconds + 1) * 1000 - passedMs;
}

function duplicate(key: string, other: Machine | null): DuplicateMachineError {
  const who =
    other === null ? 'another machine' : `${other.hostname} (${other.address ?? 'no address'})`;
  return new DuplicateMachineError(
    `${key} is in use by ${who}, which is alive: give this machine a machine-id of its own`,
  );
}
