import type { LeaseTerm } from '../model/lease-term.ts';
import type { Assignment } from '../model/assignment.ts';
import type { OperatorMetadata } from '../model/machine.ts';
import type { Revision } from '../model/unit.ts';
import type { UnitState } from '../model/unit-state.ts';
import type { Restore } from '../recovery/restore.ts';
import type { Unsubscribe } from '../runtime/clock.ts';

/** Everything that an agent decides from, at one revision of etcd. */
export interface AgentSnapshot {
  readonly revision: Revision;
  /** Sorted by unit. */
  readonly assignments: readonly Assignment[];
  readonly settings: OperatorMetadata | null;
  /** Units whose assignment cannot be parsed. The agent must leave them exactly as they are. */
  readonly unreadable: readonly string[];
  /** The cluster has finished its upgrade, as `isUpgraded` defines it. */
  readonly isUpgraded?: true;
  /** The revision at which this machine accepted a restored etcd. Absent means 0. */
  readonly acceptedAt?: Revision;
  /** Units from before `acceptedAt` are kept if the assignments would stop or restart them. */
  readonly keepsUnits?: true;
  /** The cluster's latest restore. Absent if there was none. */
  readonly restore?: Pick<Restore, 'id' | 'at' | 'isTrial' | 'allowOutgoing'>;
  /** The hold after a restore is in effect, so the agent starts, stops and restarts nothing. */
  readonly isOnHold?: true;
  /** The revision at which the last hold ended. Absent if there was none, or it is in effect. */
  readonly holdEndedAt?: Revision;
  /** The kept units that were released, which the agent may now stop or restart. Absent if none. */
  readonly released?: ReadonlySet<string>;
}

/** The part of a unit's state that the agent supplies. The registry adds the rest. */
export type StateReport = Omit<UnitState, 'machine' | 'modRevision'>;

/**
 * The agent's access to etcd. It watches only the assignments and the settings of its own machine.
 */
export interface AgentRegistry {
  /**
   * Returns the latest cached snapshot, which stays unchanged during an outage of etcd.
   * @throws {StoreUnavailableError} when the records have never been read completely
   * @throws {StoreUntrustedError} when the store is not the one that this machine belongs to
   */
  snapshot(): AgentSnapshot;
  /** Calls back when the snapshot, the session or the trust in the store may have changed. */
  onChange(listener: () => void): Unsubscribe;
  /**
   * Returns the texts of unit files by hash, omitting hashes that are not stored. Texts may come
   * from a cache, so a result does not prove that etcd is reachable.
   * @throws {StoreUnavailableError}
   */
  unitFiles(hashes: readonly string[]): Promise<ReadonlyMap<string, string>>;
  /**
   * Identifies the lease on which this machine's states are stored. When it changes, the agent has
   * to publish every state again. Null while the machine is not registered.
   */
  session(): string | null;
  /**
   * Returns the machine's lease, as of the last renewal that etcd answered. Null while the machine
   * is not registered. Also null after it has registered, and after a gap in its renewals, until it
   * has read its assignments again: the leader may have withdrawn some.
   */
  lease(): LeaseTerm | null;
  /**
   * Calls back after each successful lease renewal. When musterd stops, it moves the machine's
   * records to a longer lease, which the last call reports.
   */
  onLease(listener: (term: LeaseTerm) => void): Unsubscribe;
  /**
   * Calls back before the machine's presence moves to a new lease or is removed, and waits for the
   * listener. From then on, `term` bounds the machine's lease even if etcd does not respond. If the
   * listener rejects, the presence is left unchanged, and the caller retries. When etcd reports
   * that the lease or the presence is gone, the listener gets an expired term.
   */
  beforeLease(listener: (term: LeaseTerm) => Promise<void>): Unsubscribe;
  /**
   * Returns the units for which etcd has a state of this machine, even from an earlier musterd. An
   * unanswered `publishStates` is either reflected in the result, or can no longer take effect.
   * @throws {StoreUnavailableError} also when the session has ended
   */
  publishedUnits(): Promise<readonly string[]>;
  /**
   * Writes states; null removes one. The order of calls is kept, even if one had no answer. After
   * an error the caller has to ask `publishedUnits` what is stored.
   * @throws {StoreUnavailableError} also when the session has ended
   */
  publishStates(reports: ReadonlyMap<string, StateReport | null>): Promise<void>;
}
