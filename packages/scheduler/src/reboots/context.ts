import type { EtcdMember, RebootTask } from '@muster/core';
import type { Model } from '../model/model.ts';

/** The facts that the steps of reboots are decided from. */
export interface RebootContext {
  readonly model: Model;
  /** ms since the epoch. Only windows are compared with it. */
  readonly at: number;
  /** Returns the members of etcd as they were a moment ago. null: they are not known. */
  readonly members: () => readonly EtcdMember[] | null;
  /**
   * Whether this condition was asked about in every decision for so long, by the leader's boot
   * clock. With a new leader the time begins anew.
   */
  readonly hasLasted: (condition: string, ms: number) => boolean;
  /** Machines whose reboot this leader has seen end without success. The latest is last. */
  readonly givenUp: readonly string[];
  /** Machines that already needed their reboot when another one of their group passed its check. */
  readonly tried: ReadonlySet<string>;
}

/** The reboot of one machine. */
export interface Reboot {
  readonly id: string;
  /** For an update that has not begun, this is `waiting` and not stored. */
  readonly task: RebootTask;
}

export interface RebootDecision {
  /** The task to store. null: it ends. Absent: it stays as it is. */
  readonly next?: RebootTask | null;
  /** Replaces `Maintenance.futileReboots`. Absent: that stays as it is. */
  readonly futileReboots?: readonly number[];
  /** The reason for the wait or for the step. */
  readonly why: string;
}
