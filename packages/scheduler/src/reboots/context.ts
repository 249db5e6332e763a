import type { RebootTask } from '@muster/core/model/maintenance';
import type { PackageUpdates } from '@muster/core/model/package-updates';
import type { EtcdMember } from '@muster/core/model/update';
import type { Model } from '../model/model.ts';

/** The input for deciding the steps of reboots. */
export interface RebootContext {
  readonly model: Model;
  /** `Plan.disrupted` of the same pass. */
  readonly disrupted: ReadonlySet<string>;
  /** The current time in ms since the epoch, for update windows and timestamps. */
  readonly at: number;
  /** Returns the members of etcd as recently probed, or null if they are not known. */
  readonly members: () => readonly EtcdMember[] | null;
  /**
   * Whether every decision has asked about this condition for `ms`, by the leader's boot clock. A
   * new leader starts from zero.
   */
  readonly hasLasted: (condition: string, ms: number) => boolean;
  /** Machines whose reboot this leader has seen end without success, the latest last. */
  readonly givenUp: readonly string[];
  /** Machines whose pending OS update has already worked on another machine of their group. */
  readonly tried: ReadonlySet<string>;
}

/** The reboot of one machine. */
export interface Reboot {
  readonly id: string;
  /** For an OS update that has not begun, this is a `waiting` task that is not stored. */
  readonly task: RebootTask;
}

export interface RebootDecision {
  /** The task to store. Null ends the task, and undefined leaves it unchanged. */
  readonly next?: RebootTask | null;
  /** Replaces `Maintenance.futileReboots`. Undefined leaves that field unchanged. */
  readonly futileReboots?: readonly number[];
  /** The group's record with the machine's permission to install or undo. It is written with `next`. */
  readonly packages?: PackageUpdates;
  /** The reason for the wait or for the step. */
  readonly why: string;
}
