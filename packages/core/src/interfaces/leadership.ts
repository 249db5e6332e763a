import type { Address } from '../model/address.ts';
import type { Assignment, Placement } from '../model/assignment.ts';
import type { ChangeWrite } from '../model/rolling-update.ts';
import type { Brake } from '../model/cluster.ts';
import type { StickyPinFields } from '../model/pin.ts';
import type { JobRuns } from '../model/job-run.ts';
import type { MachineLoss } from '../model/machine.ts';
import type { Maintenance } from '../model/maintenance.ts';
import type { Rebalance, RequestedMove } from '../model/move.ts';
import type { AlertState } from '../model/notify.ts';
import type { PackageUpdates } from '../model/package-updates.ts';
import type { Project } from '../model/project.ts';
import type { Reachability } from '../model/reachability.ts';
import type { RouteHost, AcmeAccount } from '../model/route.ts';
import type { StopGuard } from '../model/stop-guard.ts';
import type { TimerWrite } from '../model/timer.ts';
import type { Digest } from '../model/bundle.ts';
import type { Revision } from '../model/unit.ts';
import type { KeptCopyRelease, KeptReleaseWrite } from '../recovery/kept.ts';
import type { Restore } from '../recovery/restore.ts';
import type { CredentialRegistry, CredentialWrite } from './discovery.ts';
import type { StickyPinWrite, UnitWrite } from './unit-registry.ts';
import type { CaKeyPair } from '../model/access.ts';

/**
 * A new placement of one unit. It is written atomically, and only if the records that the decision
 * was based on are unchanged.
 */
export interface PlacementChange {
  readonly unit: string;
  /** The expected mod revision of `unit/<name>`, or 0 if the unit must not exist. */
  readonly unitRevision: Revision;
  /** The expected mod revision of `placement/<unit>`, or 0 if the record must not exist. */
  readonly placementRevision: Revision;
  /** Assignments to create or to replace. */
  readonly assign: readonly Omit<Assignment, 'modRevision'>[];
  /** Machines whose assignment of this unit is removed, each with a phrase that says why. */
  readonly withdraw: readonly { readonly machine: string; readonly reason: string }[];
  /** Machines that must still be absent when this is written. */
  readonly whileAbsent?: readonly string[];
  /**
   * The expected mod revision of `loss/<machine>` for machines that have shut down. A machine that
   * was started again in between could be running the unit.
   */
  readonly whileShutDown?: ReadonlyMap<string, Revision>;
  /**
   * The expected mod revision of `last-cordon`. It is compared when the unit goes to a new machine,
   * because that machine may have been cordoned meanwhile.
   */
  readonly lastCordon?: Revision;
  /**
   * The record of the unit's rolling update must still have this mod revision. A write that arrives
   * late could otherwise give one more copy a file that has failed meanwhile.
   */
  readonly whileChange?: { readonly name: string; readonly modRevision: Revision };
  /** Present if the change stops or restarts a copy because of what the machines report. */
  readonly guard?: StopGuard;
  /** The expected mod revision of `home/<unit>`, or 0 if the record must not exist. */
  readonly pinRevision?: Revision;
  /** The new pin, or null to remove it. The write compares `pinRevision`, which defaults to 0. */
  readonly pin?: StickyPinFields | null;
  /** The new `runs/<unit>`. Its `modRevision` is the expected one, or 0 for a new record. */
  readonly runs?: JobRuns;
  /** The complete new record, or null to remove it because the unit is on no machine. */
  readonly placement: Omit<Placement, 'modRevision'> | null;
}

/** New addresses of one unit. Up to 64 of them change in one transaction. */
export interface UnitAddressesWrite {
  readonly unit: string;
  readonly put: readonly Omit<Address, 'modRevision'>[];
  /** Machines whose address of this unit is removed. */
  readonly remove: readonly string[];
}

/** A step of a reboot. It is written only if the records that it was based on are unchanged. */
export interface RebootTaskWrite {
  /**
   * The new record, with the expected mod revision. If it has neither a cordon nor a task, the
   * stored record is deleted instead.
   */
  readonly record: Maintenance;
  /** Mod revision of `machine/<id>`, which changes when the machine says that it goes down. */
  readonly machineRevision: Revision;
  readonly group: { readonly name: string; readonly modRevision: Revision };
  /** The expected mod revision of `last-cordon`. Each step bumps it, which serialises the steps. */
  readonly lastCordon: Revision;
  /** The group's new record, with the expected mod revision, if the step changes it too. */
  readonly packages?: PackageUpdates;
  /** Present if the step permits the reboot. */
  readonly guard?: StopGuard;
}

/** One write of a rollout. It succeeds only if the project still has `project.modRevision`. */
export type RolloutWrite = { readonly project: Project } & (
  | { readonly type: 'units'; readonly writes: readonly UnitWrite[] }
  | { readonly type: 'homes'; readonly writes: readonly StickyPinWrite[] }
  /** Stores the runs of renamed jobs, unless their records have changed. */
  | { readonly type: 'inherit-runs'; readonly records: readonly JobRuns[] }
  /** Removes these run records, unless they have changed or their unit exists. */
  | { readonly type: 'forget-runs'; readonly records: readonly JobRuns[] }
  /** Stores the rollout's progress in the project record. */
  | { readonly type: 'progress' }
  /** Removes the project with these revisions. */
  | { readonly type: 'end'; readonly revisions: readonly number[] }
);

/**
 * `conflict`: a record has changed, and the leader has to decide again. `not-leader`: another
 * machine leads by now, and nothing was written.
 */
export type CommitResult = 'committed' | 'conflict' | 'not-leader';

/**
 * The leader's access to etcd. Each write compares the fence, so that a leader that was replaced
 * writes nothing more.
 */
export interface Leadership {
  /** Create revision of the `leader` key. */
  readonly fence: Revision;
  /** Aborts when leadership ends. This process decides that by its own clock, also without etcd. */
  readonly signal: AbortSignal;
  readonly certificates: RouteCertificateStore;
  readonly credentials: CredentialRegistry;
  /**
   * Writes changes in the given order, in as few transactions as possible. If a transaction fails,
   * it is split, so that one conflict does not keep the other changes from being written.
   * @returns one result for each change
   * @throws {StoreUnavailableError} when it is not known what was written: read again
   */
  commit(changes: readonly PlacementChange[]): Promise<readonly CommitResult[]>;
  /**
   * Writes addresses in the given order, comparing only the fence. They are derived from other
   * records, so the next pass corrects any that are stale or corrupt.
   * @returns the revision of the last write, 0 without any, or null if leadership was lost
   * @throws {StoreUnavailableError} when it is not known what was written
   */
  writeAddresses(changes: readonly UnitAddressesWrite[]): Promise<Revision | null>;
  /** Writes the brake. `expect` is the record's current mod revision, or 0 if there is none. */
  writeBrake(brake: Omit<Brake, 'modRevision'>, expect: Revision): Promise<CommitResult>;
  /** Writes the record, unless it has changed since its `modRevision`. */
  writeReachability(record: Reachability): Promise<CommitResult>;
  /** Writes the rebalance, or removes it if null. `expect` is as in `writeBrake`. */
  writeRebalance(
    rebalance: Omit<Rebalance, 'modRevision'> | null,
    expect: Revision,
  ): Promise<CommitResult>;
  /** Replaces the list of moves. An empty list removes the record. */
  writeMoves(moves: readonly RequestedMove[], expect: Revision): Promise<CommitResult>;
  /** Writes the list of bundle replicas. `expect` is as in `writeBrake`. */
  writeBundleReplicas(machines: readonly string[], expect: Revision): Promise<CommitResult>;
  /**
   * Writes the record if its mod revision is unchanged, and that of `notify` equals `settings`.
   * @returns the revision of the write, or null if either record or the leader has changed
   */
  writeNotified(record: AlertState, settings: Revision): Promise<Revision | null>;
  /**
   * @param record - null removes the record, together with the host's issued certificate
   * @param expect - as in `writeBrake`
   */
  writeRoute(
    host: string,
    record: Omit<RouteHost, 'modRevision'> | null,
    expect: Revision,
  ): Promise<CommitResult>;
  /** Replaces a machine's maintenance record if it still has `maintenance.modRevision`. */
  writeMaintenance(maintenance: Maintenance): Promise<CommitResult>;
  /** Not atomic: after a `conflict`, the records without a conflict have still been written. */
  writeChanges(writes: readonly ChangeWrite[]): Promise<CommitResult>;
  /** Not atomic: after a `conflict`, the records without a conflict have still been written. */
  writeTimers(writes: readonly TimerWrite[]): Promise<CommitResult>;
  /** Not atomic: after a `conflict`, the units without a conflict have still been written. */
  writeSurgeCopies(writes: readonly UnitWrite[]): Promise<CommitResult>;
  writeTask(change: RebootTaskWrite): Promise<CommitResult>;
  /** Replaces the record if it still has `updates.modRevision`. */
  writePackageUpdates(updates: PackageUpdates): Promise<CommitResult>;
  /** Not atomic: after a `conflict`, the units without a conflict have still been written. */
  writeRollout(step: RolloutWrite): Promise<CommitResult>;
  /**
   * Removes these records unless they have changed. For a forgotten machine that is still absent,
   * its `OperatorMetadata` are removed as well.
   */
  endLosses(losses: readonly MachineLoss[]): Promise<void>;
  /**
   * Stores the losses, and then ends the hold in `restore`. The result is `conflict`, and the hold
   * goes on, if one of the machines is back or already lost, or if `restore` has changed.
   */
  endHold(
    restore: Restore,
    losses: readonly Omit<MachineLoss, 'modRevision'>[],
  ): Promise<CommitResult>;
  /**
   * Writes the releases in `add`, and deletes those in `remove` unless they have changed.
   * @returns the revision of the last write, 0 without any, or null if leadership was lost
   */
  writeReleases(
    add: readonly KeptReleaseWrite[],
    remove: readonly KeptCopyRelease[],
  ): Promise<Revision | null>;
  /**
   * Removes unit files from etcd unless they have changed.
   * @param files - hash → mod revision of `file/<hash>`
   * @returns how many were removed
   */
  removeFiles(files: ReadonlyMap<string, Revision>): Promise<number>;
  /** Does for `tree/<digest>` what `removeFiles` does for unit files. */
  removeBundles(bundles: ReadonlyMap<Digest, Revision>): Promise<number>;
  /** Compacts etcd's history up to this revision. `refused` means that permission was denied. */
  compact(revision: Revision): Promise<'compacted' | 'refused'>;
  /** Sets `Leader.isCompactionRefused`. */
  noteCompaction(isRefused: boolean): Promise<void>;
  /**
   * Moves the leadership to the extended lease or back to the usual one, unless it has that already.
   * Never rejects: after a failure, the next call tries again. Calls must not overlap.
   */
  useLease(length: 'usual' | 'extended'): Promise<void>;
  /** Gives leadership up, so that another machine can lead before the lease has ended. */
  resign(): Promise<void>;
}

/** Takes part in the election of the leader. */
export interface LeaderCampaign {
  /**
   * Waits until this machine is elected, also during outages. Returns null if `signal` aborts
   * first.
   */
  lead(signal: AbortSignal): Promise<Leadership | null>;
}

/** Reports how long this process has been connected to etcd without an outage. */
export interface StoreConnectivity {
  /** Since when etcd has responded without an outage, in boot-clock ms. Null during an outage. */
  unbrokenSince(): number | null;
  /** When etcd last responded, even with an error, in boot-clock ms. Null if it never has. */
  answeredAt(): number | null;
}

/**
 * The leader's access to the keys and certificates of routes. Each write compares the fence. All
 * methods throw {StoreUnavailableError}, and {ConflictError} if a stored key is damaged.
 */
export interface RouteCertificateStore {
  /** Returns the internal CA for routes. If there is none, it stores the result of `create`. */
  authority(create: () => Promise<CaKeyPair>): Promise<CaKeyPair>;
  /** Returns the private key of the cluster's ACME accounts, and stores a new one if needed. */
  accountKey(create: () => string): Promise<string>;
  /** Returns the value of a credential as text, or undefined if it is not set. */
  credentialText(name: string): Promise<string | undefined>;
  writeAccount(account: Omit<AcmeAccount, 'modRevision'>): Promise<void>;
  /**
   * Stores the host's certificate and clears its order in one transaction. A temporary certificate
   * leaves the order as it is. No unit is restarted.
   * @returns false if nothing was written, because the host's record or the leader has changed
   */
  writeCertificate(
    route: RouteHost,
    write: Omit<CredentialWrite, 'name' | 'restartsUnits'>,
  ): Promise<boolean>;
}
