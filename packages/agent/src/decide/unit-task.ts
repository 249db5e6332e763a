import type {
  AgentRegistry,
  Assignment,
  JobEnd,
  LoadedUnit,
  Revision,
  RunMark,
  UnitCheckpoint,
} from '@muster/core';
import type { Kept } from '@muster/core/recovery';

export type JobType = JobEnd['type'];

/** The facts about one unit. Together with `MachineFacts` they decide the unit's next step. */
export interface UnitInput {
  readonly unit: string;
  /** null: the unit is not assigned to this machine, or no longer. */
  readonly assignment: Assignment | null;
  /** null: the agent has not done anything with the unit in this boot. */
  readonly checkpoint: UnitCheckpoint | null;
  /** Hash of muster's unit file on disk. null: there is none. '': it was changed by hand. */
  readonly fileHash: string | null;
  /** null: systemd has not loaded the unit. */
  readonly loaded: LoadedUnit | null;
  /** Only for a job with `Once=yes`: its mark, read after `loaded`. null: it has none. */
  readonly mark?: RunMark | null;
  /** The id of the present run. It is read only for a pending restart, or `isCheckRestartOpen`. */
  readonly invocationId?: string | null;
  /** Older unit files from which the assigned one differs in nothing that needs a restart. */
  readonly equivalentHashes?: readonly string[];
  /** The unit is from before a restore, and the agent leaves it alone. See kept.ts. */
  readonly kept?: Kept;
  /** The unit is from before a restore and is released or need not be kept. This is to become its checkpoint. */
  readonly adopted?: UnitCheckpoint;
}

export interface MachineFacts {
  readonly bootId: string;
  /** The machine shuts down, and nothing may be started. */
  readonly isStopping: boolean;
  /**
   * The machine has its lease, and the assignments are not older than it. Otherwise the leader may
   * have withdrawn them long ago. The agent then only starts units again that went down by
   * themselves.
   */
  readonly isHeld: boolean;
  /** These two are as in `AgentSnapshot`. */
  readonly acceptedAt?: Revision | undefined;
  readonly isOnHold?: true | undefined;
  /** Units that were stopped because the lease was lost. See `Systemd.fenced`. */
  readonly fenced: ReadonlySet<string>;
  /** Returns whether a launched unit must be started whenever it is down. See `Healing`. */
  readonly mustStayUp: (unit: string, hash: string) => boolean;
}

/** The next step of one unit. */
export interface UnitTask {
  readonly unit: string;
  /** One phrase for the log. */
  readonly reason: string;
  /** Hash of the unit file to write. */
  readonly write: string | null;
  /** The text to write, which `Preparations` adds. For a Quadlet file: the generated service. */
  readonly text?: string;
  /** systemd has to read the unit file again before the job (daemon-reload). */
  readonly reload: boolean;
  /**
   * Resets systemd's start limit before the job (`systemctl reset-failed`). The limit is meant for
   * automatic restarts, and must not refuse a start that a user requests.
   */
  readonly resetsFailed: boolean;
  readonly job: JobType | null;
  /** The stop is not passed on to other units, because the job of a paused trigger has to run on. */
  readonly stopsAlone?: true;
  /** `Assignment.stamp`, if the task starts a timer. */
  readonly stamp?: number;
  /** MUSTER_EPOCH for the unit's next start. null: it gets none. */
  readonly epoch: Revision | null;
  /** The epoch is set although the task neither writes nor starts the unit. */
  readonly setsEpoch?: true;
  /** Removes the unit file and the checkpoint. Only for a unit that does not run. */
  readonly remove: boolean;
  /** The checkpoint to save when everything else is done. null: none. */
  readonly checkpoint: UnitCheckpoint | null;
  /** The agent starts the unit again without a request. This is repeated with growing delays. */
  readonly isHealing: boolean;
  /** The stop has begun with the wait for clients, and is completed even without the lease. */
  readonly hasBegun?: true;
  /** The unit was stopped for a lost lease, and has got new content since. */
  readonly wasFenced?: true;
  /** The mark to give a job with `Once=yes` before any job is requested. null removes it. */
  readonly mark?: RunMark | null | undefined;
  /** The task waits until the leader has decided the run of its job, and so do units that need it. */
  readonly awaitsLeader?: true;
  /** Mod revision of the assignment that the task follows from. 0: there is none. */
  readonly revision: number;
}

/** Reads the texts of unit files by their hashes, from etcd or from a cache on disk. */
export type UnitFileReader = Pick<AgentRegistry, 'unitFiles'>;
