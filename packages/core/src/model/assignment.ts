import type { BackupGroup } from './backup-group.ts';
import type { JobRun } from './job-run.ts';
import type { TimerCatchUp } from './timer.ts';
import type { DesiredState, Revision } from './unit.ts';

/**
 * What a machine may do with a unit that is assigned to it:
 * - `holder`: it runs the unit.
 * - `successor`: the unit is about to move here, or to take over the data of another one. The
 *   machine loads it, and so gets its image and files.
 * - `released`: another machine takes the unit over. A copy that runs here may run on, but the
 *   agent never starts it again.
 */
export const assignmentRoles = ['holder', 'successor', 'released'] as const;

export type AssignmentRole = (typeof assignmentRoles)[number];

/** Which `VOLUME`s of an image need a mount: `all`, or those `added` since the image that runs now. */
export type VolumeCheck = 'all' | 'added';

/**
 * The leader's order to one machine about one unit, stored under `assignment/<machine>/<unit>`.
 * Only the leader writes it.
 */
export interface Assignment {
  readonly unit: string;
  readonly machine: string;
  /** Hash of the unit file that the machine has to use, as in `Unit`. */
  readonly hash: string;
  readonly desiredState: Exclude<DesiredState, 'inactive'>;
  /** A counter. For each increase, the agent restarts a launched unit or stops a loaded one. */
  readonly restarts: number;
  /** When only this counter grows, the agent starts the unit if it is down. Absent means 0. */
  readonly starts?: number;
  /**
   * The newest `restartRevision` among the unit's credentials that this copy has to run with. The
   * agent restarts the copy once for each increase. Absent means 0.
   */
  readonly credentialRevision?: Revision;
  /**
   * The invocation id of a run that is unhealthy or whose files were replaced. The agent restarts
   * the unit if that run is still the current one. The field stays until the copy is up again.
   */
  readonly restartOf?: string;
  /** The create revision of `unit/<name>`. */
  readonly incarnation: Revision;
  readonly role: AssignmentRole;
  /** Absent means `keep`. */
  readonly onPartition?: Exclude<OnPartition, 'keep'>;
  /**
   * The unit has to end on this machine before another one may start it. The agent stops it, even
   * if a timer or a person started it. `desiredState` is `loaded` then.
   */
  readonly isLeaving?: true;
  /**
   * The unit is paused because a move or reboot waits until no job runs here. A paused timer, path
   * unit or socket has the `desiredState` `loaded`, and the state of a paused job is reported
   * again. The agent stops only the trigger, and not the units that depend on it.
   */
  readonly isPaused?: true;
  /**
   * The unit was up before the change that this assignment brings: on this machine or, unless it is
   * global, on another one. The change then fails if an unmet condition skips the unit. A loaded
   * unit has it only from a rolling update, and is then restarted for its new file and watched.
   */
  readonly wasUp?: true;
  /**
   * The file replaces another one on this machine, and not as a rollback. The agent refuses it if a
   * drop-in of the host would defeat the change.
   */
  readonly isUpdate?: true;
  /**
   * A project's revision has changed the unit from launched to loaded. Unlike after `musterctl stop`,
   * the units that go down with it start again, and may pull it in as they would at a boot.
   */
  readonly isDisabled?: true;
  /** A deploy brings this container, so the agent refuses it if it would lose data at each stop. */
  readonly volumeCheck?: VolumeCheck;
  /**
   * Only for a job with `Once=yes`: the run for its current content, copied from `runs/<unit>`.
   * Null if no run exists yet, in which case the job must not start.
   */
  readonly run?: JobRun | null;
  /** A timer's `TimerHistory.stamp` at the time of this write. Later triggers do not update it. */
  readonly stamp?: number;
  /** Only a launched calendar timer that is not global has it. */
  readonly catchUp?: TimerCatchUp;
  /**
   * The timer can fail over, so it stops while this machine has no lease. Unlike `onPartition`, this
   * does not stop other units, and the leader does not wait for it.
   */
  readonly needsLease?: true;
  /** The backup that covers the unit. The agent does not start it without these data. */
  readonly backup?: BackupGroup;
  /** Without `backup`: the unit's directories. The agent does not start it if their data are gone. */
  readonly directories?: readonly string[];
  /** The unit names bundles. It is stored as the suffix `-files` of the desired state. */
  readonly hasTrees?: true;
  /** A human-readable explanation of why the unit is on this machine. */
  readonly reason: string;
  /** When the leader wrote this record, in ms since the epoch. Absent if it was not recorded. */
  readonly at?: number;
  /**
   * The create revision of this record, by which an agent notices that the unit was withdrawn and
   * assigned again. Absent if the record is not stored yet, or the revision is unknown.
   */
  readonly createRevision?: Revision;
  readonly modRevision: Revision;
}

/**
 * Names the machines that have an assignment of a unit, so that nobody has to search all machines.
 * Stored under `placement/<unit>`, and written in the same transaction as the assignments.
 */
export interface Placement {
  readonly unit: string;
  /** Sorted by machine. An empty list is stored only together with `failures`, `hash` or `left`. */
  readonly machines: readonly { readonly machine: string; readonly role: AssignmentRole }[];
  /** Present after moves for `Reschedule=on-failure`, and after a failover until the unit has run. */
  readonly failures?: RescheduleHistory;
  /**
   * The hash of the unit file that the unit had on its last machine. Stored while the unit is
   * unplaced, if its turn in a rolling update has not come or that change is incomplete.
   */
  readonly hash?: string;
  /**
   * The machines that the unit left recently, oldest first, whose journals still have its logs.
   * `at` is in ms since the epoch. Plans omit this field, and the registry adds it when it writes.
   */
  readonly left?: readonly LeftMachine[];
  readonly modRevision: Revision;
}

interface LeftMachine {
  readonly machine: string;
  readonly at?: number;
  /** The directories and volumes that stayed there. The host name outlasts the machine's record. */
  readonly data?: { readonly paths: readonly string[]; readonly hostname?: string };
}

/** Counts how often the leader took a unit off a machine because it had failed there. */
export interface RescheduleHistory {
  /** Counts only the moves for `Reschedule=on-failure`. See `isFailoverHistory` for 0. */
  readonly attempts: number;
  /** The machines where the unit failed, without duplicates. The latest is last. At most 64. */
  readonly machines: readonly string[];
  /**
   * Mod revision of `unit/<name>` at the latest failure. If a user has changed the unit since,
   * these failures no longer count.
   */
  readonly unitRevision: Revision;
}

/**
 * Whether the history is that of a unit which has not run since its failover. Its `machines` are
 * those that could not execute the unit's program.
 */
export function isFailoverHistory(history: RescheduleHistory | null): boolean {
  return history?.attempts === 0;
}

/**
 * What happens to a unit when its machine loses contact with etcd. `keep`: the unit runs on.
 * `stop`: it is stopped before another machine may start it, so that it never runs twice.
 */
export const onPartitionPolicies = ['keep', 'stop'] as const;

export type OnPartition = (typeof onPartitionPolicies)[number];

/** Whether to withhold the unit file, lest another unit start a copy that must not run twice. */
export function mustWithholdUnitFile({ role, onPartition }: Assignment): boolean {
  return role === 'successor' && onPartition === 'stop';
}

/**
 * Whether the unit belongs on the machine of this assignment. It does not if it is leaving, if only
 * a released copy may run on there, or if the machine only prepares for it.
 */
export function isHolder({ role, isLeaving }: Pick<Assignment, 'role' | 'isLeaving'>): boolean {
  return role === 'holder' && isLeaving !== true;
}

/** Whether a failure of this copy counts against the change that its assignment brings. */
export function isWatched({
  desiredState,
  wasUp,
}: Pick<Assignment, 'desiredState' | 'wasUp'>): boolean {
  return desiredState === 'launched' || wasUp === true;
}
