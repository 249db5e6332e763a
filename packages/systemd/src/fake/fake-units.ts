import { skippedStartResult } from '@muster/core/interfaces/systemd';
import type { JobEnd, LoadedUnit } from '@muster/core/interfaces/systemd';
import type { ProcessExit } from '@muster/core/model/exit-status';
import type { Clock } from '@muster/core/runtime/clock';
import { parseUnitName } from '@muster/core/unit-file/unit-name';
import { FakeMarks } from './fake-marks.ts';
import { newUnit, runOf } from './fake-unit.ts';
import type { FakeJob, FakeUnit, LinkedUnits } from './fake-unit.ts';
import { scriptOf } from './unit-script.ts';
import type { RestartScript, UnitScript } from './unit-script.ts';

export interface FakeUnitsOptions {
  readonly clock: Clock;
  /** Returns the text of the unit's file. null: there is none. */
  readonly textOf: (name: string) => string | null;
  readonly linkedTo: (name: string) => LinkedUnits;
  /** Returns the unit that has this alias. null: none has it. */
  readonly unitOf: (alias: string) => string | null;
  readonly onEnd: (end: JobEnd) => void;
  readonly onState: (name: string, activeState: string) => void;
  readonly onRun: (name: string, text: string) => void;
  /** false: the lease guard keeps the unit from starting. */
  readonly admits: (unit: FakeUnit) => boolean;
}

/** The loaded units of the fake, and how they change. */
export class FakeUnits {
  readonly marks = new FakeMarks();
  readonly #options: FakeUnitsOptions;
  readonly #units = new Map<string, FakeUnit>();
  readonly #scripts = new Map<string, UnitScript>();
  #counter = 0;

  constructor(options: FakeUnitsOptions) {
    this.#options = options;
  }

  all(): readonly FakeUnit[] {
    return [...this.#units.values()];
  }

  list(): LoadedUnit[] {
    return this.all().map(({ name, activeState, subState, job }) => {
      return { name, loadState: 'loaded', activeState, subState, job: job?.type ?? null };
    });
  }

  get(name: string): FakeUnit | undefined {
    return this.#units.get(name);
  }

  /** Returns the unit, and loads it if necessary. null: it has no file. */
  find(name: string): FakeUnit | null {
    const id = this.#options.unitOf(name) ?? name;
    const loaded = this.#units.get(id);
    if (loaded !== undefined) return loaded;
    const text = this.#options.textOf(id);
    return text === null ? null : this.load(id, text);
  }

  script(name: string, script: UnitScript): void {
    this.#scripts.set(name, script);
  }

  forgetAll(): void {
    const all = [...this.#units.values()];
    for (const unit of all) {
      unit.job?.cancelled.abort();
      unit.waiting?.abort();
    }
    this.#units.clear();
    for (const { name } of all) this.#options.onState(name, 'inactive');
  }

  /** Stops all units, as a shutdown does. The ends of these jobs are not reported. */
  stopAll(): void {
    for (const unit of this.#units.values()) {
      const isDown = unit.activeState === 'inactive' || unit.activeState === 'failed';
      if (!isDown || unit.job !== null) this.run('stop', unit, false);
    }
  }

  /** Passes the stop of a unit on to others. The ends of these jobs are not reported. */
  stopDependents(name: string): void {
    for (const unit of this.#units.values())
      if (this.#scripts.get(unit.name)?.stopsWith?.includes(name) === true)
        this.run('stop', unit, false);
  }

  /** Queues a job. It replaces a queued job, unless that has the same type. */
  run(type: JobEnd['type'], unit: FakeUnit, isOurs = true): void {
    const isMerged = unit.job?.type === type && !(type === 'restart' && unit.job.isStarting);
    if (isMerged) return;
    this.#cancelJob(unit, 'canceled');
    const job: FakeJob = { type, cancelled: new AbortController(), isStarting: false, isOurs };
    unit.job = job;
    void this.#carryOut(unit, job);
  }

  async #carryOut(unit: FakeUnit, job: FakeJob): Promise<void> {
    const { signal } = job.cancelled;
    // The job is accepted first and carried out later, as in systemd.
    await Promise.resolve();
    let result = 'done';
    // A unit that is stopping has to end before it can start.
    const mustStop = job.type !== 'start' || unit.activeState === 'deactivating';
    if (mustStop && !signal.aborted) await this.#stop(unit, signal);
    if (signal.aborted) return;
    if (mustStop && unit.activeState === 'active') {
      unit.job = null;
      return this.#reportEnd(unit, job, 'failed');
    }
    if (job.type !== 'stop' && !signal.aborted) {
      job.isStarting = true;
      unit.restarts = 0;
      result = await this.start(unit, signal);
    }
    if (signal.aborted) return;
    unit.job = null;
    this.#collect(unit);
    this.#reportEnd(unit, job, result);
  }

  async #stop(unit: FakeUnit, signal: AbortSignal): Promise<void> {
    if (unit.activeState === 'inactive' || unit.activeState === 'failed') return;
    const { stopMs, isBusy } = this.#scriptOf(unit);
    if (isBusy) return;
    if (stopMs > 0) {
      this.#setState(unit, 'deactivating', 'stop');
      await this.#options.clock.sleep(stopMs, signal);
      if (signal.aborted) return;
    }
    this.settle(unit, 'inactive', 'success');
  }

  /** Kills all processes of the unit with SIGKILL. */
  kill(unit: FakeUnit): void {
    if (unit.activeState === 'inactive' || unit.activeState === 'failed') return;
    this.#cancelJob(unit, unit.job?.type === 'stop' ? 'done' : 'failed');
    this.settle(unit, 'failed', 'signal');
  }

  #cancelJob(unit: FakeUnit, result: string): void {
    const { job } = unit;
    if (job === null) return;
    job.cancelled.abort();
    unit.job = null;
    this.#reportEnd(unit, job, result);
  }

  #reportEnd({ name }: FakeUnit, { type, isOurs }: FakeJob, result: string): void {
    if (isOurs) this.#options.onEnd({ unit: name, type, result });
  }

  /** Starts the unit at once, without a job. @returns the result that a job would have */
  async start(unit: FakeUnit, signal: AbortSignal): Promise<string> {
    if (unit.activeState === 'active') return 'done';
    if (unit.isLimited) return this.#refuseStart(unit);
    const script = this.#scriptOf(unit);
    const required = [...script.requires, ...unit.linked.requires];
    if (!this.#options.admits(unit)) return 'dependency';
    if (!(await this.#startRequired(required, signal))) return 'dependency';
    for (const name of unit.linked.wants) await this.#startRequired([name], signal);
    if (!script.isConditionMet) return skippedStartResult;
    const refusal = this.marks.refusal(unit.name, unit.text);
    if (refusal !== null) return refusal;
    this.marks.move(unit.name, 'permitted', 'begun');
    this.#options.onRun(unit.name, unit.text);
    unit.invocationId = this.#newInvocationId();
    unit.result = 'success';
    unit.exit = null;
    unit.startedWith = unit.text;
    unit.mainStartedAt = this.#options.clock.monotonic();
    if (script.startMs > 0) {
      this.#setState(unit, 'activating', 'start');
      await this.#options.clock.sleep(script.startMs, signal);
      if (signal.aborted) return 'canceled';
    }
    if (script.isOneshot) return this.#finishOneshot(unit, script);
    this.activate(unit);
    // With Type=simple a service counts as started before its program runs.
    if (script.exitCode !== null) void this.#exitAfter(unit, script.exitCode, script.upMs);
    return 'done';
  }

  async #exitAfter(unit: FakeUnit, status: number, ms: number): Promise<void> {
    if (ms > 0) {
      const { invocationId } = unit;
      unit.waiting = new AbortController();
      const { signal } = unit.waiting;
      await this.#options.clock.sleep(ms, signal);
      if (signal.aborted || unit.invocationId !== invocationId || unit.activeState !== 'active')
        return;
    }
    if (status === 0) this.settle(unit, 'inactive', 'success');
    else this.fail(unit, { code: 'exited', status });
  }

  /** Like `start`, and unloads a unit that has not come up. */
  async startAndCollect(unit: FakeUnit, signal: AbortSignal): Promise<string> {
    const result = await this.start(unit, signal);
    if (this.#units.get(unit.name) === unit) this.#collect(unit);
    return result;
  }

  #finishOneshot(unit: FakeUnit, script: Required<UnitScript>): string {
    if (script.exitCode !== 0 && script.exitCode !== null) {
      this.fail(unit, { code: 'exited', status: script.exitCode });
      return 'failed';
    }
    this.marks.move(unit.name, 'begun', 'succeeded');
    if (script.remainsAfterExit) this.#setState(unit, 'active', 'exited');
    else this.settle(unit, 'inactive', 'success');
    return 'done';
  }

  async #startRequired(names: readonly string[], signal: AbortSignal): Promise<boolean> {
    for (const name of names) {
      const unit = this.find(name);
      const result = unit && (await this.startAndCollect(unit, signal));
      if (result !== 'done' && result !== skippedStartResult) return false;
    }
    return true;
  }

  activate(unit: FakeUnit): void {
    unit.invocationId ??= this.#newInvocationId();
    if (parseUnitName(unit.name).type === 'service') unit.mainPid = this.#count() + 100_000;
    const subState =
      this.#scripts.get(unit.name)?.subState ?? subStates[parseUnitName(unit.name).type];
    this.#setState(unit, 'active', subState ?? 'active');
  }

  settle(unit: FakeUnit, activeState: 'inactive' | 'failed', result: string): void {
    this.marks.move(unit.name, 'begun', 'failed');
    unit.mainPid = 0;
    unit.result = result;
    this.#setState(unit, activeState, activeState === 'failed' ? 'failed' : 'dead');
    this.#collect(unit);
  }

  /** Ends the main process with this result. If the unit's file says so, the unit is restarted. */
  fail(unit: FakeUnit, exit: ProcessExit): void {
    const { restart } = this.#scriptOf(unit);
    unit.exit = exit;
    const result = exit.code === 'exited' ? 'exit-code' : 'signal';
    if (restart === null) return this.settle(unit, 'failed', result);
    unit.mainPid = 0;
    unit.result = result;
    unit.pastRun = runOf(unit);
    this.#setState(unit, 'activating', 'auto-restart');
    unit.waiting = new AbortController();
    void this.#restart(unit, restart, unit.waiting.signal);
  }

  async #restart(unit: FakeUnit, { delayMs, burst }: RestartScript, signal: AbortSignal) {
    await this.#options.clock.sleep(delayMs, signal);
    // A job or a reboot came first.
    if (signal.aborted || unit.subState !== 'auto-restart') return;
    if (unit.restarts >= burst) {
      this.#refuseStart(unit);
      return;
    }
    unit.restarts += 1;
    await this.start(unit, signal);
  }

  /** @returns the result of a job that asked for the start */
  #refuseStart(unit: FakeUnit): string {
    unit.isLimited = true;
    this.settle(unit, 'failed', 'start-limit-hit');
    return 'failed';
  }

  /** systemd unloads inactive units, but keeps failed ones. */
  #collect(unit: FakeUnit): void {
    if (unit.activeState === 'inactive' && unit.job === null) this.#units.delete(unit.name);
  }

  #setState(unit: FakeUnit, activeState: string, subState: string): void {
    this.#units.set(unit.name, unit);
    if (activeState === 'inactive' || activeState === 'failed') unit.waiting?.abort();
    if ((activeState === 'active') !== (unit.activeState === 'active'))
      unit[activeState === 'active' ? 'activeAt' : 'activeUntil'] = this.#options.clock.monotonic();
    unit.activeState = activeState;
    unit.subState = subState;
    this.#options.onState(unit.name, activeState);
  }

  #scriptOf(unit: FakeUnit): Required<UnitScript> {
    return { ...scriptOf(unit.text), ...this.#scripts.get(unit.name) };
  }

  load(name: string, text: string): FakeUnit {
    const unit = newUnit(name, text, this.#options.linkedTo(name));
    this.#units.set(name, unit);
    return unit;
  }

  active(name: string): FakeUnit {
    const unit = this.#units.get(name);
    if (unit?.activeState === 'active') return unit;
    throw new Error(`${name} is ${unit?.activeState ?? 'not loaded'}, not active`);
  }

  #count(): number {
    this.#counter += 1;
    return this.#counter;
  }

  #newInvocationId(): string {
    return this.#count().toString(16).padStart(32, '0');
  }
}

/** Sub-states of active units, by type. Oneshots are handled elsewhere. */
const subStates: Readonly<Record<string, string>> = {
  service: 'running',
  timer: 'waiting',
  socket: 'listening',
  path: 'waiting',
  mount: 'mounted',
};
