import type { ProcessExit } from './exit-status.ts';
import type { Revision } from './unit.ts';

/** The latest run of a timer's job, whether the timer or someone else started it. */
export interface TimerJobRun {
  /** When the run began, in ms since the epoch. */
  readonly at: number;
  /** systemd's `Result`, or `running`, `dependency`, `condition` or `unknown`. */
  readonly result: string;
  readonly exit?: ProcessExit | undefined;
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
}

/** The latest trigger and run of a timer, merged from the reports of all machines. */
export interface TimerHistory extends Pick<TimerState, 'stamp' | 'last'> {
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
}

type LocatedJobRun = TimerJobRun & {
  readonly machine: string;
  readonly bootId: string;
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
    a?.run?.at === b?.run?.at &&
    a?.run?.result === b?.run?.result
  );
}
