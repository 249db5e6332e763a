import type { ProcessExit } from './exit-status.ts';
import type { Revision } from './unit.ts';

/** The latest run of a timer's job, whether the timer or someone else started it. */
export interface TimerJobRun {
  /** When the run began, in ms since the epoch. */
  readonly at: number;
  /** systemd's `Result`, or `running`, `dependency`, `condition` or `unknown`. */
  readonly result: string;
  readonly exit?: ProcessExit | undefined;
  /** Absent while the run lasts, or if its duration is not known. */
  readonly tookMs?: number | undefined;
}

/** A snapshot of a unit's data. */
export interface SnapshotRef {
  /** The first eight digits of its id, which `--snapshot` takes. */
  readonly id: string;
  /** In ms since the epoch. */
  readonly at: number;
}

/** A snapshot that is newer than the default of a restore. */
export interface NewerSnapshot extends SnapshotRef {
  /** Why it is not the default: `empty-start`, `partial` or `other-copy`. A later version may have more. */
  readonly reason: string;
}

/** What a backup has found in the unit's repository after it has added its snapshot. */
export interface SnapshotSummary {
  /** In ms since the epoch. */
  readonly listedAt: number;
  /** The default of a restore. Absent if no snapshot qualifies. */
  readonly chosen?: SnapshotRef | undefined;
  /** The cluster's latest snapshot, unless that is the default. */
  readonly newer?: NewerSnapshot | undefined;
}

/** Which runs a calendar timer makes up for when it starts. */
export interface TimerCatchUp {
  /** When a user last changed the timer, in ms since the epoch. Earlier times were not missed. */
  readonly since: number;
  /** How late a run may be. It is 0 for `Persistent=no`, and absent for `Persistent=yes`. */
  readonly limitMs?: number | undefined;
}

/** A span in which a timer was due and did not run. Times are in ms since the epoch. */
export interface MissedRuns {
  /** The first time at which it was due. */
  readonly from: number;
  /** When it was started again. */
  readonly until: number;
  /** Whether the last of its times was made up for. The earlier ones never are. */
  readonly isMadeUp: boolean;
}

/** A timer's state on one machine. Times are in ms since the epoch, by that machine's clock. */
export interface TimerState {
  /** The time of systemd's `Persistent=` stamp file: the last trigger, or else the first start. */
  readonly stamp?: number | undefined;
  readonly last?: number | undefined;
  readonly next?: number | undefined;
  readonly run?: TimerJobRun | undefined;
  /** The run before `run`. It is reported only while `run` is still running. */
  readonly previous?: TimerJobRun | undefined;
  /** The latest span of missed runs. */
  readonly missed?: MissedRuns | undefined;
  /** Only the timers of backups have it. */
  readonly snapshots?: SnapshotSummary | undefined;
}

/** The latest trigger and run of a timer, merged from the reports of all machines. */
export interface TimerHistory extends Pick<TimerState, 'stamp' | 'last' | 'missed' | 'snapshots'> {
  /** The create revision of `unit/<name>`. */
  readonly incarnation: Revision;
  /** When the last successful run began. It is kept only for the timers of backups. */
  readonly lastSuccess?: number | undefined;
  readonly run?: LocatedJobRun | undefined;
  /**
   * Keeps a failing job reported while its next run is under way. It is set only if the result of
   * `run` is `running` or `unknown`, and the latest finished run has failed.
   */
  readonly lastFailure?: LocatedJobRun | undefined;
  /** The longest of the recent successful runs. */
  readonly longestRun?: TimerJobRun | undefined;
}

type LocatedJobRun = TimerJobRun & {
  readonly machine: string;
  readonly bootId: string;
  /** The job's `Unit.restarts` when the run was first seen. A later stop changes that counter. */
  readonly restarts?: number | undefined;
};

/** The record `timer/<unit>`, kept until the unit is destroyed. Global timers have none. */
export interface TimerRecord extends TimerHistory {
  readonly modRevision: Revision;
}

export interface TimerWrite {
  readonly unit: string;
  /** Null removes the record. */
  readonly record: TimerHistory | null;
  /** The mod revision that the record must have, or 0 if it must not exist. */
  readonly expect: Revision;
}

/** A timer's timestamp that lies further in the future is ignored as coming from a wrong clock. */
export const maxTimerSkewMs = 5 * 60_000;

export function hasTimerRunFailed({ result }: Pick<TimerJobRun, 'result'>): boolean {
  return !['running', 'success', 'condition', 'exec-condition'].includes(result);
}

export function sameTimer(a: TimerState | undefined, b: TimerState | undefined): boolean {
  return (
    a?.stamp === b?.stamp &&
    a?.last === b?.last &&
    a?.next === b?.next &&
    a?.missed?.until === b?.missed?.until &&
    a?.run?.at === b?.run?.at &&
    a?.run?.result === b?.run?.result &&
    a?.snapshots?.listedAt === b?.snapshots?.listedAt
  );
}
