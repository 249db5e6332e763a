import type { Systemd, SystemdTimerStatus } from '@muster/core/interfaces/systemd';
import type { SnapshotSummary, TimerJobRun, TimerState } from '@muster/core/model/timer';
import type { Clock } from '@muster/core/runtime/clock';
import { isRunningOrChanging } from '../decide/predicates.ts';
import type { UnitInput } from '../decide/unit-task.ts';

export interface BackupTimerOptions {
  /** Returns what the latest backup of this timer has found in its repository. */
  readonly readSnapshots?: (timer: string) => Promise<SnapshotSummary | undefined>;
}

interface Options extends BackupTimerOptions {
  readonly systemd: Pick<Systemd, 'timers' | 'pastRun'>;
  readonly clock: Pick<Clock, 'now'>;
}

interface Known {
  readonly state: TimerState;
  readonly job: string;
  /** The inputs of the timer and of its job at the time of the reading. */
  readonly input: UnitInput;
  readonly jobInput: UnitInput | undefined;
}

/** Tracks the triggers of this machine's timers. It asks systemd only after a sign of a change. */
export class TimerTriggerTracker {
  readonly #options: Options;
  readonly #known = new Map<string, Known>();

  constructor(options: Options) {
    this.#options = options;
  }

  /** Returns undefined for a unit that is no timer. */
  of(unit: string): TimerState | undefined {
    return unit.endsWith('.timer') ? (this.#known.get(unit)?.state ?? {}) : undefined;
  }

  forget(unit: string): void {
    this.#known.delete(unit);
  }

  /** Rereads the timers that may have changed. `ended` has the units whose job has just ended. */
  async update(inputs: readonly UnitInput[], ended: ReadonlySet<string>): Promise<void> {
    const timers = inputs.filter(
      ({ unit, checkpoint, loaded }) =>
        unit.endsWith('.timer') &&
        checkpoint !== null &&
        (checkpoint.wasStarted || isRunningOrChanging(loaded) || this.#known.has(unit)),
    );
    if (timers.length === 0) return;
    const all = new Map(inputs.map((input) => [input.unit, input]));
    const read = async (input: UnitInput): Promise<void> => {
      const { unit } = input;
      const known = this.#known.get(unit);
      const isQuiet = known !== undefined && !ended.has(unit);
      if (isQuiet && this.#isCurrent(known, input, all.get(known.job))) return;
      const reading = await this.#read(input);
      if (reading === null) return;
      const { job } = reading;
      const isSameUnit = known?.input.checkpoint?.incarnation === input.checkpoint?.incarnation;
      const before = (isSameUnit ? known?.state : undefined) ?? {};
      const next = nextState(before, reading, input);
      const previous = await this.#previousRun(job, before, next);
      // The cluster learns of a backup's end and of its snapshot in the same report.
      const snapshots =
        unit.endsWith('-backup.timer') && (await this.#options.readSnapshots?.(unit));
      const state = { ...next, previous, ...(snapshots && { snapshots }) };
      this.#known.set(unit, { state, job, input, jobInput: all.get(job) });
    };
    await Promise.all(timers.map(read));
  }

  /** Also keeps the stamp where systemd does not: with `Persistent=no`, or before its first trigger. */
  async #read({ unit, assignment }: UnitInput): Promise<SystemdTimerStatus | null> {
    const { timers } = this.#options.systemd;
    const reading = await timers.read(unit);
    if (reading === null || assignment?.catchUp?.limitMs === undefined) return reading;
    const known = Math.max(reading.last ?? 0, assignment.stamp ?? 0);
    // A full disk must not keep the states from being reported, and `last` has the trigger too.
    if (known > 0) await timers.raiseStamp(unit, known).catch(() => undefined);
    return { ...reading, stamp: reading.stamp ?? timers.stamp(unit) };
  }

  async #previousRun(
    job: string,
    before: TimerState,
    next: TimerState,
  ): Promise<TimerJobRun | undefined> {
    if (next.run?.result !== 'running') return undefined;
    if (before.run?.result !== 'running') return before.run;
    if (next.last === before.last) return before.previous;
    // A timer that came due during a run starts the next at once, so only the journal has the result.
    const past = await this.#options.systemd.pastRun(job, null);
    if (past?.result == null) return undefined;
    const { at } = before.run;
    const tookMs = Math.max(0, next.run.at - at);
    return { at, result: past.result, exit: past.exit ?? undefined, tookMs };
  }

  #isCurrent(known: Known, input: UnitInput, job: UnitInput | undefined): boolean {
    const { systemd, clock } = this.#options;
    const { stamp, next = 0, run } = known.state;
    if (!isAlike(known.input, input) || !isAlike(known.jobInput, job)) return false;
    if (systemd.timers.wasJobRequested(input.unit, known.job)) return false;
    if (input.loaded?.subState === 'waiting' && next <= clock.now()) return false;
    if (run?.result === 'running' && !isRunningOrChanging(job?.loaded ?? null)) return false;
    // A reload draws `RandomizedDelaySec=` anew, so a trigger can come before the known time.
    return stamp === undefined || stamp === systemd.timers.stamp(input.unit);
  }
}

function isAlike(a: UnitInput | undefined, b: UnitInput | undefined): boolean {
  return (
    a?.loaded?.subState === b?.loaded?.subState &&
    a?.loaded?.job === b?.loaded?.job &&
    a?.checkpoint?.answers === b?.checkpoint?.answers
  );
}

/** Merges a new reading of a timer with the previous one, to keep what systemd has forgotten. */
function nextState(before: TimerState, reading: SystemdTimerStatus, input: UnitInput): TimerState {
  const { stamp, missed } = reading;
  const { stamp: assigned = 0, catchUp } = input.assignment ?? {};
  const ownStamp = Math.max(assigned, catchUp?.since ?? 0, missed?.until ?? 0);
  // If the timer triggered just before it was stopped, only its stamp file shows that.
  const hasFired = (stamp ?? 0) > Math.max(before.stamp ?? Infinity, ownStamp);
  const last = reading.last ?? (hasFired ? stamp : before.last);
  const at = Math.max(reading.run?.at ?? before.run?.at ?? 0, last ?? 0);
  // Keep a known result, because `systemctl reset-failed` would turn it into a success.
  const isOver = before.run?.at === at && before.run.result !== 'running';
  const run = isOver ? before.run : { result: 'success', ...reading.run, at };
  // A time that is computed from the uptime differs a little with each reading.
  const isSameNext = Math.abs((reading.next ?? 0) - (before.next ?? 0)) < 500;
  const next = isSameNext ? before.next : reading.next;
  return {
    stamp,
    last,
    next: input.loaded?.subState === 'waiting' ? next : undefined,
    run: at === 0 ? undefined : run,
    ...(missed && { missed }),
  };
}
