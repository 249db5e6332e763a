import type { EtcdMemberProber } from '@muster/core/interfaces/etcd-members';
import type { LeaseDiskStore } from '@muster/core/interfaces/local-state';
import type { Revision } from '@muster/core/model/unit';
import type { DuplicateMachineError } from '@muster/core/runtime/errors';
import type { StoreMetricsObserver } from '../store/observed-store.ts';
import type { StoreContext } from '../view/store-context.ts';

export interface RegisterOptions {
  /** The machine counts as absent after this time without a renewal. */
  readonly ttlSeconds: number;
  readonly leaseStore: LeaseDiskStore;
  /**
   * Called if another running machine with this machine-id appears after `register` has resolved.
   * This machine then writes nothing more. Before that, `register` rejects instead.
   */
  readonly onRefused?: (error: DuplicateMachineError) => void;
}

export interface PresenceOptions extends StoreContext {
  readonly machineId: string;
  /** Checks which members of etcd respond. Returns an empty list if the store has no members. */
  readonly probeMembers: EtcdMemberProber['probe'];
  readonly onRenewal?: StoreMetricsObserver['leaseRenewal'] | undefined;
}

/** The time during which this machine is registered on one lease. */
export interface PresenceSession {
  readonly lease: string;
  readonly token: string;
  readonly ttlMs: number;
  /** The monotonic time in ms at which this process requested or first renewed the lease. */
  readonly sentAt: number;
  /** Revision of the presence record when the session began. */
  readonly registeredAt: Revision;
  /** etcd's raft term when the lease was granted, or 0 if the store does not report it. */
  readonly raftTerm: number;
}
