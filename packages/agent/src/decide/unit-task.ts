import type { AgentRegistry } from '@muster/core/interfaces/agent-registry';
import type { TakenDown, UnitCheckpoint } from '@muster/core/interfaces/local-state';
import type { JobEnd, LoadedUnit } from '@muster/core/interfaces/systemd';
import type { Assignment } from '@muster/core/model/assignment';
import type { JobRunMark } from '@muster/core/model/job-run';
import type { TimerCatchUp } from '@muster/core/model/timer';
import type { Revision } from '@muster/core/model/unit';
import type { KeptUnitInfo } from '@muster/core/model/unit-state';

export type JobType = JobEnd['type'];

/** The facts about one unit. Together with `MachineFacts` they decide the unit's next step. */
export interface UnitInput {
  readonly unit: string;
  /** Null if the unit is not assigned to this machine. */
  readonly assignment: Assignment | null;
  /** Null if the agent has not done anything with the unit in this boot. */
  readonly checkpoint: UnitCheckpoint | null;
  /** The hash of muster's unit file on disk. Null if there is none, '' if it was edited by hand. */
  readonly fileHash: string | null;
  /** Null if systemd has not loaded the unit. */
  readonly loaded: LoadedUnit | null;
  /** The mark of a `Once=yes` job, read after `loaded`. Null if the job has none. */
  readonly mark?: JobRunMark | null;
  /** The id of the current run. `refreshUnitsBeforeStart` says when it is read. */
  readonly invocationId?: string | null;
  /** The hashes of older unit files that differ from the assigned one without needing a restart. */
  readonly equivalentHashes?: readonly string[];
  /** The unit is from before a restore, and the agent leaves it alone. See kept.ts. */
  readonly kept?: KeptUnitInfo;
  /** The rewritten checkpoint for a unit from before a restore that need not be kept any longer. */
  readonly adopted?: UnitCheckpoint;
}

export interface MachineFacts {
  readonly bootId: string;
  /** The machine shuts down, and nothing may be started. */
  readonly isStopping: boolean;
  /**
   * Whether the machine has its lease, and read the assignments under it. If not, the leader may
   * have withdrawn them long ago, so the agent only restarts units that went down by themselves.
   */
  readonly isLeaseValid: boolean;
  /** The etcd revision at which this machine began to trust a restored etcd. */
  readonly acceptedAt?: Revision | undefined;
  /** The hold after a restore is in effect. */
  readonly isOnHold?: true | undefined;
  /** Units that were stopped because the lease was lost. See `Systemd.fenced`. */
  readonly fenced: ReadonlySet<string>;
  /** Returns whether a launched unit must be started whenever it is down. See `AgentRestartPolicy`. */
  readonly mustStayUp: (unit: string, hash: string) => boolean;
  /** Returns the note of a unit that went down with another one, once it may start again. */
  readonly recoveryOf?: (input: UnitInput) => TakenDown | null;
  /** Returns whether the unit's start would end a running job, such as a cold backup. */
  readonly wouldEndJob?: (unit: string) => boolean;
}

/** The next step of one unit. */
export interface UnitTask {
  readonly unit: string;
  /** One phrase for the log. */
  readonly reason: string;
  /** The hash of the unit file to write, or null to write none. */
  readonly write: string | null;
  /** The text to write, which `Preparations` adds. For a Quadlet file: the generated service. */
  readonly text?: string;
  /** systemd has to read the unit file again before the job (daemon-reload). */
  readonly reload: boolean;
  /**
   * Resets systemd's start limit before the job (`systemctl reset-failed`). The limit is meant for
   * automatic restarts, and must not refuse a start that a user requests. Before a stop, this clears
   * the unit's failure.
   */
  readonly resetsFailed: boolean;
  readonly job: JobType | null;
  /** Stops the unit without its dependents, so that the job of a paused timer keeps running. */
  readonly stopsAlone?: true;
  /** The stop is the first half of a restart, which stays pending. See `file-changes.ts`. */
  readonly restartsLater?: true;
  /** The unit went down for the new file of another one, whose restart may have started it. */
  readonly onlyResumes?: true;
  /** When the timer last triggered on any machine. It is set only if the task starts a timer. */
  readonly stamp?: number;
  /** As in the assignment. It is set only if the task starts a timer anew. */
  readonly catchUp?: TimerCatchUp;
  /** The task starts a timer that must not start without the lease, not even for healing. */
  readonly needsLease?: true;
  /** `MUSTER_EPOCH` for the unit's next start, or null to set none. */
  readonly epoch: Revision | null;
  /** The epoch is set although the task neither writes nor starts the unit. */
  readonly setsEpoch?: true;
  /** Removes the unit file and the checkpoint. Only for a unit that does not run. */
  readonly remove: boolean;
  /** The checkpoint to save when everything else is done, or null to save none. */
  readonly checkpoint: UnitCheckpoint | null;
  /** Whether the task starts a unit that was found down. Such starts are repeated with backoff. */
  readonly isHealing: boolean;
  /** The unit's drain has already begun, so its stop is completed even without the lease. */
  readonly hasBegun?: true;
  /** The unit was stopped because the lease was lost, and has been assigned a new file since. */
  readonly wasFenced?: true;
  /** The mark to give a job with `Once=yes` before any job is requested. null removes it. */
  readonly mark?: JobRunMark | null | undefined;
  /** The task waits until the leader has decided whether the job runs. So do units that need it. */
  readonly awaitsLeader?: true;
  /** The mod revision of the assignment that caused the task, or 0 if there is none. */
  readonly revision: number;
}

/** Reads the texts of unit files by their hashes, from etcd or from a cache on disk. */
export type UnitFileReader = Pick<AgentRegistry, 'unitFiles'>;

/** Returns a task that does nothing, as a base to which callers add a checkpoint or a job. */
export function noOpTask(
  unit: string,
  { modRevision }: Pick<Assignment, 'modRevision'>,
  reason: string,
): UnitTask {
  return {
    unit,
    reason,
    write: null,
    reload: false,
    resetsFailed: false,
    job: null,
    epoch: null,
    remove: false,
    checkpoint: null,
    isHealing: false,
    revision: modRevision,
  };
}
