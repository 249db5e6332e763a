import type { ProcessExit } from '../model/exit-status.ts';
import type { JobRunMark } from '../model/job-run.ts';
import type { LeaseDeadlines } from '../model/lease-term.ts';
import type { MissedRuns, TimerState } from '../model/timer.ts';
import type { Revision } from '../model/unit.ts';
import type { Unsubscribe } from '../runtime/clock.ts';
import type { AutoPortFiles } from './unit-ports.ts';

/** A unit that systemd has in memory, as ListUnits returns it. */
export interface LoadedUnit {
  readonly name: string;
  readonly loadState: string;
  readonly activeState: string;
  readonly subState: string;
  /** The type of the queued job, such as `start` or `stop`. Null if no job is queued. */
  readonly job: string | null;
}

/** The result of a unit's current or last invocation. */
export interface InvocationResult {
  /**
   * systemd's `Result`. Null for unit types that have none, like targets. If a service has reached
   * its start limit this is `start-limit-hit`, even where systemd keeps the result of the last run.
   */
  readonly result: string | null;
  /** How the process that made the service fail exited. Null if no process made it fail. */
  readonly exit: ProcessExit | null;
  /** 32 hex digits that identify the run. Null if the unit has not run since it was loaded. */
  readonly invocationId: string | null;
}

export interface UnitDependents {
  /** The units with `Requires=`, `Requisite=` or `PartOf=`, which an unordered stop leaves running. */
  readonly requiring: readonly string[];
  /** The units with `BindsTo=`, which every stop reaches. */
  readonly bound: readonly string[];
}

/** The latest timestamps of a service, in boot-clock ms. Each is null if it has not happened. */
export interface InvocationTimes {
  /** How often systemd has restarted the service by itself (`NRestarts`). */
  readonly restarts: number;
  /** When the present or the last run started its main process. */
  readonly mainStartedAt: number | null;
  /** When the service last became active, and when it last stopped being active. */
  readonly activeAt: number | null;
  readonly activeUntil: number | null;
}

/**
 * The end of a systemd job. `result` is as in JobRemoved: `done`, `canceled`, `timeout`,
 * `dependency`, … or `skippedStartResult`.
 */
export interface JobEnd {
  readonly unit: string;
  readonly type: 'start' | 'stop' | 'restart';
  readonly result: string;
}

/** The result of a start that an unmet condition has skipped. systemd itself says `done`. */
export const skippedStartResult = 'condition';

/** The result of writing a unit file. It is `refused` if the host has its own unit of that name. */
export type UnitFileWriteResult =
  { readonly type: 'written' } | { readonly type: 'refused'; readonly reason: string };

/**
 * The systemd of this machine: its system manager, or a user manager. "Own" units are those whose
 * unit files muster has written. All others belong to the host, and muster does not touch them.
 *
 * Every call has a time limit. All methods throw {SystemdUnavailableError} if systemd does not
 * answer, and {SystemdRefusedError} if it refuses the call.
 */
export interface Systemd {
  readonly ports: AutoPortFiles;
  readonly timers: SystemdTimers;
  /**
   * Returns all loaded units, including the host's. The same cached array is returned while nothing
   * seems to have changed. A change that leaves no sign is noticed after a few seconds.
   */
  listUnits(): Promise<readonly LoadedUnit[]>;
  /** Looks up the given units without the cache. Units that are not loaded are omitted. */
  findUnits(names: readonly string[]): Promise<readonly LoadedUnit[]>;
  /**
   * Returns the runs of units that were just listed. This is cheaper than `details`, and free for
   * active units. A unit that is no longer loaded is missing from the result, or its `invocationId`
   * is null.
   */
  runs(units: readonly LoadedUnit[]): Promise<ReadonlyMap<string, InvocationResult>>;
  /**
   * Returns how often systemd has restarted each service by itself (`NRestarts`). The count begins
   * at 0 when the service is started. A service that is not loaded is missing from the result, or
   * has 0.
   */
  restarts(names: readonly string[]): Promise<ReadonlyMap<string, number>>;
  /** Returns the timestamps of units. Call it only for units that were just listed. */
  runTimes(names: readonly string[]): Promise<ReadonlyMap<string, InvocationTimes>>;
  /** Returns the units to which systemd passes on the stop of each of these, also the host's. */
  dependents(names: readonly string[]): Promise<ReadonlyMap<string, UnitDependents>>;
  /**
   * Reads from the journal how an earlier invocation ended, which spawns a process.
   * @param invocationId - null for the last invocation that has ended
   * @returns null if the journal has no record of it
   */
  pastRun(name: string, invocationId: string | null): Promise<InvocationResult | null>;
  /**
   * Queues a job in mode `replace`, and resolves when systemd has accepted it. `onJobEnd` reports
   * its end, sometimes before this resolves. With too many unfinished jobs, the call waits.
   * @throws {HostUnitError} when the host has a unit of this name
   */
  start(name: string): Promise<void>;
  /**
   * Like `start`. For a unit that is not loaded, `onJobEnd` reports `done` at once.
   * @param isUnordered - stops the unit without waiting for units that have to end before it, and
   *   without stopping those that require it or are part of it; `onJobEnd` does not report the end
   */
  stop(name: string, isUnordered?: boolean): Promise<void>;
  restart(name: string): Promise<void>;
  /** Sends SIGKILL to all processes of the unit. Does nothing if there are none. */
  kill(name: string): Promise<void>;
  /** Does nothing if the unit is not loaded. */
  resetFailed(name: string): Promise<void>;
  /** Runs a daemon-reload. Concurrent calls share one. */
  reload(): Promise<void>;
  /**
   * Returns whether links for the `[Install]` sections of own units have changed since the last
   * reload, also in an earlier process. systemd does not see them before it reloads.
   */
  needsReload(): boolean;
  /** Returns whether the machine shuts down or reboots. Nothing must be started then. */
  isStopping(): Promise<boolean>;
  /**
   * Writes an own unit file atomically, with the links that its `[Install]` section asks for.
   * Refuses if the name or an alias belongs to the host, by a unit file or a mask.
   * @param file - `epoch` is as in `setEpoch`
   */
  writeFile(
    name: string,
    file: { readonly hash: string; readonly text: string; readonly epoch?: Revision },
  ): Promise<UnitFileWriteResult>;
  /** Removes an own unit file with its links. Does nothing if there is none. */
  removeFile(name: string): Promise<void>;
  /**
   * Returns all own unit files on disk: unit → hash. The hash is '' if the file or one of its links
   * was changed by anyone else.
   */
  files(): Promise<ReadonlyMap<string, string>>;
  /**
   * Sets the deadlines for units with `OnPartition=stop`, which are bound to the machine's lease.
   * Without deadlines, or after `stopAt`, nobody can start such a unit. systemd stops those that
   * are up at `stopAt`, and kills the rest at `killAt`. This works even if musterd hangs or has
   * ended.
   */
  extendLease(deadlines: LeaseDeadlines): Promise<void>;
  /**
   * Like `extendLease`, but never moves a deadline to a later time. Without deadlines, from this
   * process or an earlier one, it sets none.
   */
  shortenLease(deadlines: LeaseDeadlines): Promise<void>;
  /** Returns the own units with `OnPartition=stop`. */
  leaseBoundUnits(): Promise<ReadonlySet<string>>;
  /**
   * Brings the settings of own timers up to date. They take effect with `writeFile` if there is no
   * file yet, last until `removeFile`, and may need a reload. A failed write is only logged.
   */
  configureTimers(timers: readonly TimerSettings[]): Promise<void>;
  /** Sets MUSTER_EPOCH in the environment of a lease-bound unit, from its next start on. */
  setEpoch(name: string, epoch: Revision): Promise<void>;
  /**
   * Marks units as fenced: they were running, and were stopped because the machine lost its lease.
   * The agent starts them again when the machine has a lease.
   */
  markFenced(names: readonly string[]): Promise<void>;
  /**
   * Returns the fenced units, also those that systemd stopped without musterd. The number
   * identifies the mark: it changes when a unit is fenced again.
   */
  fenced(): Promise<ReadonlyMap<string, number>>;
  /** Removes a unit's fenced mark. If `mark` from `fenced` is given, a newer mark stays. */
  clearFenced(name: string, mark?: number): Promise<void>;
  /**
   * Returns how far the run of an own job with `Once=yes` has come. Null if it has no mark. Whoever
   * starts such a job, systemd runs it only if it is `permitted`, and moves the mark on by itself.
   * It skips a job that is done, and refuses any other, so that units that require the job fail.
   */
  runMark(name: string): Promise<JobRunMark | null>;
  /**
   * Replaces the mark of a job. Null removes it, as `removeFile` does. A run that has begun is
   * neither permitted again nor withdrawn: its mark stays.
   */
  setRunMark(name: string, mark: JobRunMark | null): Promise<void>;
  /**
   * If few jobs were requested together, the start of a service may last until it is known whether
   * its program could be executed. `listUnits` shows the job for that long.
   */
  onJobEnd(listener: (end: JobEnd) => void): Unsubscribe;
  /** Calls back when units may have changed, or when there is a new connection to systemd. */
  onChange(listener: () => void): Unsubscribe;
}

/** These settings are added to a timer without changing its file. */
export interface TimerSettings {
  readonly name: string;
  /** The timer is stopped and marked as fenced at `stopAt`. Units that depend on it run on. */
  readonly needsLease: boolean;
  /** The timer gets `Persistent=yes`. */
  readonly addsPersistent: boolean;
}

/** A timer as systemd reports it. Stopping it erases its triggers and a successful last run. */
export interface SystemdTimerStatus extends TimerState {
  /** The unit that the timer starts. */
  readonly job: string;
}

/** The timers of this machine's systemd. Times are as in `TimerState`. */
export interface SystemdTimers {
  /** Returns null if systemd cannot describe the timer. */
  read(name: string): Promise<SystemdTimerStatus | null>;
  /** Whether the job was started over D-Bus since `read`. Listing units would miss a short run. */
  wasJobRequested(name: string, job: string): boolean;
  /** Returns the time of the `Persistent=` stamp file, if any, without calling systemd. */
  stamp(name: string): number | undefined;
  /** Sets the stamp file, unless it is newer. systemd reads it when the timer starts. */
  raiseStamp(name: string, at: number): Promise<void>;
  /**
   * Returns the next two times of `OnCalendar=` after a time, or fewer if there are no more. Null if
   * this machine lacks systemd-analyze.
   */
  dueTimes(name: string, after: number): Promise<readonly number[] | null>;
  /** Saves missed runs on disk. `read` returns them until the timer's file is removed. */
  saveMissed(name: string, missed: MissedRuns): Promise<void>;
}
