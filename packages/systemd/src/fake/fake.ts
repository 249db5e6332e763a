import type {
  UnitFileWriteResult,
  JobEnd,
  LoadedUnit,
  InvocationTimes,
  InvocationResult,
  Systemd,
  TimerSettings,
} from '@muster/core/interfaces/systemd';
import type { JobRunMark } from '@muster/core/model/job-run';
import type { LeaseDeadlines } from '@muster/core/model/lease-term';
import type { Revision } from '@muster/core/model/unit';
import type { Clock, Unsubscribe } from '@muster/core/runtime/clock';
import { SystemdUnavailableError } from '@muster/core/runtime/errors';
import type { InstallLink } from '@muster/core/unit-file/install-section';
import { templateOf } from '@muster/core/unit-file/unit-name';
import { isLeaseBound } from '../files/lease-binding.ts';
import { FakeGuard } from './fake-guard.ts';
import { FakeHostUnits } from './fake-host-units.ts';
import { FakeLinks } from './fake-links.ts';
import type { FakeObserver, RequestedJob } from './fake-observer.ts';
import { FakePorts } from './fake-ports.ts';
import { FakeTimers } from './fake-timers.ts';
import { runOf, timesOf } from './fake-unit.ts';
import type { FakeUnit } from './fake-unit.ts';
import { FakeUnits } from './fake-units.ts';
import { machineShutsDown, noSuchUnit } from './refusals.ts';
import type { UnitScript } from './unit-script.ts';

/**
 * A systemd in memory for tests, whose delays use the given clock. Units behave as their scripts
 * say, or otherwise as `scriptOf` reads their files.
 */
export class FakeSystemd implements Systemd {
  readonly ports = new FakePorts((name) => this.peek(name)?.activeState === 'active');
  readonly timers: FakeTimers;
  readonly #units: FakeUnits;
  readonly #files = new Map<string, { readonly hash: string; text: string }>();
  readonly #hostUnits = new FakeHostUnits();
  readonly #links = new FakeLinks();
  readonly #guard: FakeGuard;
  readonly #epochs = new Map<string, Revision>();
  readonly #jobListeners = new Set<(end: JobEnd) => void>();
  readonly #changeListeners = new Set<() => void>();
  readonly #asked: RequestedJob[] = [];
  #reloads = 0;
  #reloadsToFail = 0;
  #isUnavailable = false;
  #isStopping = false;
  readonly #observer: FakeObserver | null;

  constructor(clock: Clock, observer: FakeObserver | null = null) {
    this.#observer = observer;
    this.timers = new FakeTimers({
      clock,
      textOf: (name) => this.#textOf(name),
      peek: (name) => this.peek(name),
      startJob: (name) => void (this.#units.find(name) && this.startByHost(name)),
    });
    this.#units = new FakeUnits({
      clock,
      onState: (name, activeState) => {
        this.timers.stateChanged(name, activeState);
        observer?.state(name, activeState);
      },
      onRun: (name, text) => observer?.ran?.(name, text),
      textOf: (name) => this.#textOf(name),
      linkedTo: (name) => this.#links.linkedTo(name),
      unitOf: (alias) => this.#links.unitOf(alias),
      onEnd: (end) => this.#end(end),
      admits: (unit) => this.#guard.admits(unit),
    });
    this.#guard = new FakeGuard(clock, this.#units);
  }

  /** All jobs that were accepted, in order. */
  get asked(): readonly RequestedJob[] {
    return this.#asked;
  }

  get reloads(): number {
    return this.#reloads;
  }

  /** Returns the unit as systemd has it in memory, also during an outage. */
  peek(name: string): Readonly<FakeUnit> | undefined {
    return this.#units.get(name);
  }

  /** The texts of muster's unit files, by name. */
  get texts(): ReadonlyMap<string, string> {
    return new Map([...this.#files].map(([name, { text }]) => [name, text]));
  }

  /** Overrides the behaviour that the unit's file describes, from the unit's next start on. */
  script(unit: string, script: UnitScript): void {
    this.#units.script(unit, script);
  }

  /** Adds a unit of the host. `fragment`: it has a unit file and is active. */
  addHostUnit(name: string, kind: 'fragment' | 'mask'): void {
    this.#hostUnits.set(name, kind);
    if (kind === 'mask' || name.includes('@.')) return;
    this.#units.activate(this.#units.load(name, ''));
  }

  /** The unit stays loaded and active. */
  removeHostUnit(name: string): void {
    this.#hostUnits.delete(name);
  }

  /** The main process is killed with SIGKILL. */
  crash(name: string): void {
    this.#units.fail(this.#units.active(name), { code: 'killed', status: 9 });
  }

  exit(name: string, exitCode = 0): void {
    const unit = this.#units.active(name);
    if (exitCode === 0) this.#units.settle(unit, 'inactive', 'success');
    else this.#units.fail(unit, { code: 'exited', status: exitCode });
  }

  /** Starts a unit as a timer, a socket or a user does. No job is reported. */
  async startByHost(name: string): Promise<void> {
    await this.#units.startAndCollect(this.#find(name), new AbortController().signal);
    this.#change();
  }

  /** Like `startByHost`, but the unit is listed with a start job for as long as it starts. */
  queueStartByHost(name: string): void {
    this.#units.run('start', this.#find(name), false);
  }

  /** Stops a unit as a user does, or a unit that it is bound to. No job is reported. */
  stopByHost(name: string): void {
    this.#units.run('stop', this.#units.active(name), false);
  }

  get guard(): Pick<FakeGuard, 'hang' | 'deafen'> {
    return this.#guard;
  }

  /**
   * Starts or ends an outage. During it all calls fail and nothing is reported, but units run on.
   */
  outage(isUnavailable: boolean): void {
    this.#isUnavailable = isUnavailable;
    if (!isUnavailable) this.#change();
  }

  /** Makes the next `count` reloads fail without an answer. */
  failReloads(count: number): void {
    this.#reloadsToFail = count;
  }

  /** Shuts the machine down: all units are stopped, and none can be started. */
  shutdown(): void {
    this.#isStopping = true;
    this.#units.stopAll();
  }

  /** Cancels the shutdown. Units that are being stopped still end. */
  cancelShutdown(): void {
    this.#isStopping = false;
  }

  /**
   * Reboots the machine. Only the host's units are up afterwards.
   * @param isSoft - a soft reboot, which keeps the files in /run
   */
  reboot(isSoft = false): void {
    this.#units.forgetAll();
    this.#guard.end();
    const inRun = [this.#files, this.#links, this.#guard, this.#epochs, this.#units.marks];
    if (!isSoft)
      for (const kept of [...inRun, this.ports.byUnit, this.timers.persistent]) kept.clear();
    this.#isStopping = false;
    for (const [name, kind] of this.#hostUnits) this.addHostUnit(name, kind);
    this.#change();
  }

  /** Changes one of muster's unit files by hand. */
  tamper(name: string): void {
    const file = this.#files.get(name);
    if (file === undefined) throw new Error(`there is no file ${name}`);
    this.#files.set(name, { hash: '', text: `${file.text}# by hand\n` });
  }

  async listUnits(): Promise<readonly LoadedUnit[]> {
    this.#answer();
    return this.#units.list();
  }

  async findUnits(names: readonly string[]): Promise<readonly LoadedUnit[]> {
    this.#answer();
    return this.#units.list().filter(({ name }) => names.includes(name));
  }

  async runs(units: readonly LoadedUnit[]): Promise<ReadonlyMap<string, InvocationResult>> {
    this.#answer();
    const names = units.map(({ name }) => name);
    return this.#pick(names, runOf);
  }

  async restarts(names: readonly string[]): Promise<ReadonlyMap<string, number>> {
    this.#answer();
    return this.#pick(names, (unit) => unit.restarts);
  }

  async runTimes(names: readonly string[]): Promise<ReadonlyMap<string, InvocationTimes>> {
    this.#answer();
    return this.#pick(names, timesOf);
  }

  /** The host's units of the fake depend on nothing, and callers know the others from their files. */
  async dependents(names: readonly string[]) {
    this.#answer();
    return this.#pick(names, () => ({ requiring: [], bound: [] }));
  }

  async pastRun(name: string, invocationId: string | null): Promise<InvocationResult | null> {
    const run = this.#units.get(name)?.pastRun ?? null;
    return invocationId === null || run?.invocationId === invocationId ? run : null;
  }

  async details(names: readonly string[]) {
    this.#answer();
    return this.#pick(names, (unit) => ({
      ...runOf(unit),
      fragmentPath: this.#fragmentPath(unit.name),
      needDaemonReload: this.#isStale(unit),
      mainPid: unit.mainPid,
    }));
  }

  async start(name: string): Promise<void> {
    this.#answer();
    this.#hostUnits.refuse(name);
    this.#run('start', this.#find(name));
  }

  async stop(name: string, isUnordered = false): Promise<void> {
    this.#answer();
    this.#hostUnits.refuse(name);
    const unit = this.#units.get(name);
    if (unit === undefined) this.#end({ unit: name, type: 'stop', result: 'done' });
    else this.#run('stop', unit);
    if (!isUnordered) this.#units.stopDependents(name);
  }

  async restart(name: string): Promise<void> {
    this.#answer();
    this.#hostUnits.refuse(name);
    this.#run('restart', this.#find(name));
  }

  async kill(name: string): Promise<void> {
    this.#answer();
    const unit = this.#units.get(name);
    if (unit !== undefined) this.#units.kill(unit);
  }

  async extendLease(deadlines: LeaseDeadlines): Promise<void> {
    this.#guard.setDeadlines(deadlines);
  }

  async shortenLease(deadlines: LeaseDeadlines): Promise<void> {
    this.#guard.limitDeadlines(deadlines);
  }

  async leaseBoundUnits(): Promise<ReadonlySet<string>> {
    const bound = [...this.#files].filter(([name, { text }]) => isLeaseBound(name, text));
    return new Set(bound.map(([name]) => name));
  }

  async configureTimers(timers: readonly TimerSettings[]): Promise<void> {
    this.#answer();
    for (const { name, needsLease, addsPersistent } of timers) {
      if (addsPersistent) this.timers.persistent.add(name);
      else this.timers.persistent.delete(name);
      this.#guard.setTimer(name, needsLease);
    }
  }

  async setEpoch(name: string, epoch: Revision): Promise<void> {
    if ((await this.leaseBoundUnits()).has(name)) this.#epochs.set(name, epoch);
  }

  /** Returns the MUSTER_EPOCH of a unit. null: it has none. */
  epochOf(name: string): Revision | null {
    return this.#epochs.get(name) ?? null;
  }

  async markFenced(names: readonly string[]): Promise<void> {
    const bound = await this.leaseBoundUnits();
    this.#guard.markFenced(names.filter((name) => bound.has(name)));
  }

  async fenced(): Promise<ReadonlyMap<string, number>> {
    return new Map(this.#guard.fenced);
  }

  async clearFenced(name: string, note?: number): Promise<void> {
    if (note !== undefined && this.#guard.fenced.get(name) !== note) return;
    this.#guard.fenced.delete(name);
  }

  async resetFailed(name: string): Promise<void> {
    this.#answer();
    const unit = this.#units.get(name);
    if (unit?.activeState === 'failed') this.#units.settle(unit, 'inactive', 'success');
  }

  async reload(): Promise<void> {
    this.#answer();
    if (this.#reloadsToFail > 0) {
      this.#reloadsToFail -= 1;
      throw new SystemdUnavailableError('the fake systemd does not reload');
    }
    this.#reloads += 1;
    for (const unit of this.#units.all()) {
      const file = this.#files.get(unit.name);
      if (file !== undefined) unit.text = file.text;
      unit.linked = this.#links.linkedTo(unit.name);
    }
    this.#links.reloaded();
    this.#guard.reloaded();
  }

  needsReload(): boolean {
    return this.#links.isReloadDue;
  }

  async isStopping(): Promise<boolean> {
    this.#answer();
    return this.#isStopping;
  }

  async writeFile(
    name: string,
    file: { readonly hash: string; readonly text: string; readonly epoch?: Revision },
  ): Promise<UnitFileWriteResult> {
    this.#answer();
    const links = this.#links.read(name, file.text);
    const reason = this.#hostUnits.reason(name) ?? this.#links.aliasReason(name);
    if (reason !== null) return { type: 'refused', reason };
    if (typeof links === 'string') return { type: 'refused', reason: links };
    const taken = this.#takenAlias(name, links);
    if (taken !== null) return { type: 'refused', reason: taken };
    if (this.#files.get(name)?.text !== file.text) this.#files.set(name, { ...file });
    if (!this.#guard.stops(name, file.text)) this.#guard.fenced.delete(name);
    await this.setEpoch(name, file.epoch ?? 0);
    this.#links.set(name, links);
    return { type: 'written' };
  }

  async removeFile(name: string): Promise<void> {
    this.#files.delete(name);
    this.#epochs.delete(name);
    this.#guard.fenced.delete(name);
    this.#guard.setTimer(name, false);
    this.timers.persistent.delete(name);
    this.timers.missed.delete(name);
    this.#links.set(name, []);
    this.#units.marks.set(name, null);
  }

  async runMark(name: string): Promise<JobRunMark | null> {
    return this.#units.marks.get(name);
  }

  async setRunMark(name: string, mark: JobRunMark | null): Promise<void> {
    this.#units.marks.set(name, mark);
  }

  async files(): Promise<ReadonlyMap<string, string>> {
    return new Map([...this.#files].map(([name, file]) => [name, file.hash]));
  }

  onJobEnd(listener: (end: JobEnd) => void): Unsubscribe {
    this.#jobListeners.add(listener);
    return () => this.#jobListeners.delete(listener);
  }

  onChange(listener: () => void): Unsubscribe {
    this.#changeListeners.add(listener);
    return () => this.#changeListeners.delete(listener);
  }

  #answer(): void {
    if (this.#isUnavailable) throw new SystemdUnavailableError('the fake systemd is away');
  }

  #run(type: JobEnd['type'], unit: FakeUnit): void {
    if (this.#isStopping && type !== 'stop') machineShutsDown(unit.name);
    this.#asked.push({ type, unit: unit.name });
    this.#observer?.asked({ type, unit: unit.name });
    this.#units.run(type, unit);
  }

  #find(name: string): FakeUnit {
    return this.#units.find(name) ?? noSuchUnit(name);
  }

  #takenAlias(name: string, links: readonly InstallLink[]): string | null {
    for (const { alias } of links) {
      if (alias === null || this.#links.unitOf(alias) === name) continue;
      const own = this.#files.has(alias) ? `${alias} is a unit of the cluster itself` : null;
      const reason = this.#hostUnits.reason(alias) ?? own ?? this.#links.aliasReason(alias);
      if (reason !== null) return `Alias=${alias} is not available: ${reason}`;
    }
    return null;
  }

  #textOf(name: string): string | null {
    const template = templateOf(name);
    const file = this.#files.get(name) ?? (template === null ? null : this.#files.get(template));
    return file?.text ?? null;
  }

  #isStale(unit: FakeUnit): boolean {
    const file = this.#files.get(unit.name);
    return file !== undefined && file.text !== unit.text;
  }

  #fragmentPath(name: string): string {
    if (this.#hostUnits.has(name)) return `/usr/${name}`;
    return this.#files.has(name) ? `/run/${name}` : '';
  }

  #pick<T>(names: readonly string[], read: (unit: FakeUnit) => T): ReadonlyMap<string, T> {
    const units = names.flatMap((name) => this.#units.get(name) ?? []);
    return new Map(units.map((unit) => [unit.name, read(unit)]));
  }

  #end(end: JobEnd): void {
    if (this.#isUnavailable) return;
    for (const listener of this.#jobListeners) listener(end);
  }

  #change(): void {
    for (const listener of this.#changeListeners) listener();
  }
}
