import type { Rebalance, RequestedMove } from '../model/move.ts';
import type { Assignment, Placement } from '../model/assignment.ts';
import type { ChangeWrite } from '../model/change.ts';
import type { Brake } from '../model/cluster.ts';
import type { Address } from '../model/address.ts';
import type { HomeContent } from '../model/home.ts';
import type { Loss } from '../model/machine.ts';
import type { Maintenance } from '../model/maintenance.ts';
import type { Notified } from '../model/notify.ts';
import type { Project } from '../model/project.ts';
import type { RouteHost } from '../model/route.ts';
import type { Runs } from '../model/run.ts';
import type { TimerWrite } from '../model/timer.ts';
import type { Digest } from '../model/tree.ts';
import type { Revision } from '../model/unit.ts';
import type { Release, ReleaseWrite } from '../recovery/kept.ts';
import type { Restore } from '../recovery/restore.ts';
import type { CertificateStore } from './certificate-store.ts';
import type { CredentialRegistry } from './discovery.ts';
import type { HomeWrite, UnitWrite } from './unit-registry.ts';

/**
 * A new placement of one unit. It is written completely, or not at all if a record that it was
 * decided from has changed.
 */
export interface PlacementChange {
  readonly unit: string;
  /** Mod revision of `unit/<name>` that this was decided from. 0: the unit does not exist. */
  readonly unitRevision: Revision;
  /** Mod revision of `placement/<unit>` that this was decided from. 0: there is none. */
  readonly placementRevision: Revision;
  /** Assignments to create or to replace. */
  readonly assign: readonly Omit<Assignment, 'modRevision'>[];
  /** Machines whose assignment of this unit is removed, each with a phrase that says why. */
  readonly withdraw: readonly { readonly machine: string; readonly reason: string }[];
  /** Machines that must still be absent when this is written. */
  readonly whileAbsent?: readonly string[];
  /**
   * Machine → mod revision of `loss/<machine>`. The record must still have it when this is written.
   * A machine that was started again in between could run the unit.
   */
  readonly whileShutDown?: ReadonlyMap<string, Revision>;
  /**
   * Mod revision of `last-cordon` that this was decided from. It is compared when a machine gets
   * the unit anew, because that machine may have been cordoned meanwhile.
   */
  readonly lastCordon?: Revision;
  /**
   * The record of the unit's rolling change must still have this mod revision. A write that arrives
   * late could otherwise give one more copy a file that has failed meanwhile.
   */
  readonly whileChange?: { readonly name: string; readonly modRevision: Revision };
  /** Mod revision of `home/<unit>` that this was decided from. 0: there is none. */
  readonly homeRevision?: Revision;
  /** The new home. null removes it. Either compares `homeRevision`, which then defaults to 0. */
  readonly home?: HomeContent | null;
  /** The new `runs/<unit>`, with the mod revision that it was decided from, or 0. */
  readonly runs?: Runs;
  /** The complete new record. null: it is removed, because the unit is on no machine. */
  readonly placement: Omit<Placement, 'modRevision'> | null;
}

/** New addresses of one unit. Up to 64 of them change in one transaction. */
export interface AddressChange {
  readonly unit: string;
  readonly put: readonly Omit<Address, 'modRevision'>[];
  /** Machines whose address of this unit is removed. */
  readonly remove: readonly string[];
}

/** A step of a reboot. It is written only if none of the records behind it has changed. */
export interface TaskChange {
  /** With the mod revision of the stored record, or 0. Without cordon and task it is removed. */
  readonly record: Maintenance;
  /** Mod revision of `machine/<id>`, which changes when the machine says that it goes down. */
  readonly machineRevision: Revision;
  readonly group: { readonly name: string; readonly modRevision: Revision };
  /** Each step changes `last-cordon`, so that none is decided without knowing the one before. */
  readonly lastCordon: Revision;
}

/** A write of a rollout. It is made only while the project has the mod revision of `project`. */
export type RolloutStep = { readonly project: Project } & (
  | { readonly type: 'units'; readonly writes: readonly UnitWrite[] }
  | { readonly type: 'homes'; readonly writes: readonly HomeWrite[] }
  /** Stores `project`. */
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
  readonly certificates: CertificateStore;
  readonly credentials: CredentialRegistry;
  /**
   * Writes changes in the given order, in as few transactions as possible. If a transaction fails,
   * it is split, so that one conflict does not keep the other changes from being written.
   * @returns one result for each change
   * @throws {StoreUnavailableError} when it is not known what was written: read again
   */
  commit(changes: readonly PlacementChange[]): Promise<readonly CommitResult[]>;
  /**
   * Writes in the given order, and compares only the fence. Addresses follow from other records, so
   * the next pass corrects one that is out of date or damaged.
   * @returns the revision of the last write; 0 without any; null if another machine leads by now
   * @throws {StoreUnavailableError} when it is not known what was written
   */
  writeAddresses(changes: readonly AddressChange[]): Promise<Revision | null>;
  /** @param expect - mod revision of the record that this was decided from; 0: there is none */
  writeBrake(brake: Omit<Brake, 'modRevision'>, expect: Revision): Promise<CommitResult>;
  /**
   * @param rebalance - null removes the record
   * @param expect - as in `writeBrake`
   */
  writeRebalance(
    rebalance: Omit<Rebalance, 'modRevision'> | null,
    expect: Revision,
  ): Promise<CommitResult>;
  /** @param moves - without any, the record is removed */
  writeMoves(moves: readonly RequestedMove[], expect: Revision): Promise<CommitResult>;
  /** @param expect - as in `writeBrake` */
  writeKeepers(machines: readonly string[], expect: Revision): Promise<CommitResult>;
  /**
   * Replaces the record if it still has the mod revision of this one, and `notify` has `settings`.
   * @returns the revision of the write; null if one of them or the leader has changed
   */
  writeNotified(record: Notified, settings: Revision): Promise<Revision | null>;
  /**
   * @param record - null removes it, together with the certificate that the leader has got for the host
   * @param expect - as in `writeBrake`
   */
  writeRoute(
    host: string,
    record: Omit<RouteHost, 'modRevision'> | null,
    expect: Revision,
  ): Promise<CommitResult>;
  /** Replaces the record of a machine if it still has the mod revision of this one. */
  writeMaintenance(maintenance: Maintenance): Promise<CommitResult>;
  /** After a `conflict`, the records that had none are written nevertheless. */
  writeChanges(writes: readonly ChangeWrite[]): Promise<CommitResult>;
  /** After a `conflict`, the records that had none are written nevertheless. */
  writeTimers(writes: readonly TimerWrite[]): Promise<CommitResult>;
  writeTask(change: TaskChange): Promise<CommitResult>;
  /** After a `conflict`, the units that had none are written nevertheless. */
  writeRollout(step: RolloutStep): Promise<CommitResult>;
  /**
   * Removes these records unless they have changed. For a forgotten machine that is still absent,
   * its `MachineSettings` are removed as well.
   */
  endLosses(losses: readonly Loss[]): Promise<void>;
  /**
   * Stores the losses, and then `restore` with its hold over. `conflict`: one of the machines is back
   * or has a loss already, or the record no longer has this mod revision. The hold then goes on.
   */
  endHold(restore: Restore, losses: readonly Omit<Loss, 'modRevision'>[]): Promise<CommitResult>;
  /**
   * Writes releases, and removes others unless they have changed.
   * @returns as `writeAddresses`
   */
  writeReleases(add: readonly ReleaseWrite[], remove: readonly Release[]): Promise<Revision | null>;
  /**
   * Removes unit files from etcd unless they have changed.
   * @param files - hash → mod revision of `file/<hash>`
   * @returns how many were removed
   */
  removeFiles(files: ReadonlyMap<string, Revision>): Promise<number>;
  /** Does for `tree/<digest>` what `removeFiles` does for unit files. */
  removeTrees(trees: ReadonlyMap<Digest, Revision>): Promise<number>;
  /** Lets etcd delete its history before this revision. `refused`: etcd's user may not do that. */
  compact(revision: Revision): Promise<'compacted' | 'refused'>;
  /** Sets `Leader.isCompactionRefused`. */
  noteCompaction(isRefused: boolean): Promise<void>;
  /** Gives leadership up, so that another machine can lead before the lease has ended. */
  resign(): Promise<void>;
}

/** Takes part in the election of the leader. */
export interface Campaign {
  /**
   * Waits until this machine is elected, also during outages. Returns null if `signal` aborts
   * first.
   */
  lead(signal: AbortSignal): Promise<Leadership | null>;
}

/** Says since when etcd has answered this process. */
export interface StoreConnectivity {
  /** Boot-clock ms since when etcd has had no outage. null while it does not answer. */
  unbrokenSince(): number | null;
  /** Boot-clock ms of the last answer, also of an error. null: there was none in this process. */
  answeredAt(): number | null;
}
