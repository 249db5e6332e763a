import type { JobEnd, InvocationTimes, InvocationResult } from '@muster/core/interfaces/systemd';
import type { ProcessExit } from '@muster/core/model/exit-status';
import { busInterfaceWithResult } from '../dbus/unit-names.ts';

export interface FakeUnit {
  readonly name: string;
  /** The text of the unit file that was loaded. A changed file takes effect after a reload. */
  text: string;
  /** The links to this unit when it was loaded, or at the last reload. */
  linked: LinkedUnits;
  activeState: string;
  subState: string;
  result: string;
  /** How the main process failed. null: it did not fail. */
  exit: ProcessExit | null;
  /** The number of automatic restarts since the unit was last started by a job. */
  restarts: number;
  /** The unit has reached its start limit. It does not start again before `resetFailed`. */
  isLimited: boolean;
  invocationId: string | null;
  mainPid: number;
  job: FakeJob | null;
  /** Aborts to cancel an automatic restart, or an exit, that is due. */
  waiting: AbortController | null;
  /** The text with which the last run was started. */
  startedWith: string;
  /** The last run that has ended with an automatic restart. */
  pastRun: InvocationResult | null;
  /** These three are as in `InvocationTimes`. */
  mainStartedAt: number | null;
  activeAt: number | null;
  activeUntil: number | null;
}

/** Units that have `WantedBy=` or `RequiredBy=` with the name of this unit. */
export interface LinkedUnits {
  readonly wants: readonly string[];
  readonly requires: readonly string[];
}

export interface FakeJob {
  readonly type: JobEnd['type'];
  readonly cancelled: AbortController;
  /** The job is starting the unit. From now on it cannot serve another request to restart. */
  isStarting: boolean;
  /** false: the host queued the job, and its end is not reported. */
  readonly isOurs: boolean;
}

export function newUnit(name: string, text: string, linked: LinkedUnits): FakeUnit {
  return {
    name,
    text,
    linked,
    activeState: 'inactive',
    subState: 'dead',
    result: 'success',
    exit: null,
    restarts: 0,
    isLimited: false,
    invocationId: null,
    mainPid: 0,
    job: null,
    waiting: null,
    startedWith: text,
    pastRun: null,
    mainStartedAt: null,
    activeAt: null,
    activeUntil: null,
  };
}

/** Returns the run of the unit as systemd reports it. */
export function runOf(unit: FakeUnit): InvocationResult {
  return {
    result: busInterfaceWithResult(unit.name) === null ? null : unit.result,
    exit: unit.result === 'success' ? null : unit.exit,
    invocationId: unit.invocationId,
  };
}

export function timesOf({
  restarts,
  mainStartedAt,
  activeAt,
  activeUntil,
}: FakeUnit): InvocationTimes {
  return { restarts, mainStartedAt, activeAt, activeUntil };
}
