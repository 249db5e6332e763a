import { join } from 'node:path';
import type {
  UnitFileWriteResult,
  JobEnd,
  LoadedUnit,
  InvocationTimes,
  Systemd,
  InvocationResult,
  TimerSettings,
  UnitDependents,
} from '@muster/core/interfaces/systemd';
import type { JobRunMark } from '@muster/core/model/job-run';
import type { LeaseDeadlines } from '@muster/core/model/lease-term';
import type { Revision } from '@muster/core/model/unit';
import type { Unsubscribe } from '@muster/core/runtime/clock';
import { HostUnitError, SystemdRefusedError } from '@muster/core/runtime/errors';
import { Listeners } from '@muster/core/runtime/listeners';
import { Semaphore } from '@muster/core/runtime/semaphore';
import { readRunResultFromJournal } from '../commands/journal-result.ts';
import { isNoSuchUnit } from '../dbus/bus-errors.ts';
import type { BusSignal } from '../dbus/connection.ts';
import { asArray, asString } from '../dbus/dbus-values.ts';
import { ManagerCalls, managerSignalMatchRules } from '../dbus/manager-calls.ts';
import { healthCheckUnitPrefix } from '../dbus/unit-names.ts';
import { UnitListDecoder } from '../dbus/unit-rows.ts';
import { hostUnitConflict, hostUnitDirectories } from '../files/host-units.ts';
import {
  defaultBusAddress,
  defaultRuntimeDirectory,
  defaultUnitDirectory,
} from '../files/locations.ts';
import { openAutoPortFiles } from '../files/port-files.ts';
import { readRunMark, writeRunMark } from '../files/run-marks.ts';
import { LeaseBoundUnits } from '../lease-guard/lease-bound-units.ts';
import type { FileToWrite } from '../lease-guard/lease-bound-units.ts';
import { startLeaseGuard, waitForOldGuardToEnd } from '../lease-guard/start-guard.ts';
import { ServiceExecWaiter, isBeforeExec } from './exec-waits.ts';
import { JobTable } from './job-table.ts';
import { LocalTimers } from './local-timers.ts';
import { SkippedStartDetector } from './skipped-starts.ts';
import type { SystemdOptions } from './systemd-options.ts';
import { TimerSettingsKeeper } from './timer-settings.ts';
import { UnitListCache } from './unit-list.ts';
import { UnitReader } from './unit-reader.ts';

/**
 * The maximum number of unfinished jobs. Above 500, PID 1 may drop its bus connection (measured on
 * systemd 252).
 */
const maxUnfinishedJobs = 200;
const permitExpiryMs = 5_000;

const verbs = { start: 'StartUnit', stop: 'StopUnit', restart: 'RestartUnit' } as const;

/**
 * Opens this machine's systemd. The connection is made in the background, and again after it is
 * lost.
 *
 * Manager.Subscribe is not called, because PID 1 then sends some 14 signals for each start.
 * JobRemoved arrives without it, for the jobs that were requested here.
 * @throws {InvalidInputError} when the user manager's directory is not known
 */
export function openSystemd(options: SystemdOptions): Systemd & { close(): Promise<void> } {
  return new LocalSystemd(options);
}

class LocalSystemd implements Systemd {
  readonly ports: Systemd['ports'];
  readonly timers: LocalTimers;
  readonly #options: SystemdOptions & { readonly unitDirectory: string };
  readonly #units: LeaseBoundUnits;
  readonly #timerSettings: TimerSettingsKeeper;
  readonly #jobs = new JobTable();
  readonly #rows = new UnitListDecoder();
  readonly #calls: ManagerCalls;
  readonly #jobPermits: Semaphore;
  readonly #list: UnitListCache;
  readonly #reader: UnitReader;
  readonly #execWaits: ServiceExecWaiter;
  readonly #skips: SkippedStartDetector;
  readonly #jobListeners: Listeners<JobEnd>;
  readonly #changeListeners: Listeners<void>;
  #hostDirectories: Promise<readonly string[]> | null = null;
  #reloading: Promise<void> | null = null;
  #nextReload: Promise<void> | null = null;

  constructor(options: SystemdOptions) {
    const { manager, clock, log } = options;
    this.ports = openAutoPortFiles(options.guardDirectory, options.machineAddress);
    this.#jobListeners = new Listeners(log);
    this.#changeListeners = new Listeners(log);
    const expiry = { ms: permitExpiryMs, clock };
    this.#jobPermits = new Semaphore({ maxPermits: maxUnfinishedJobs, expiry });
    const unitDirectory = defaultUnitDirectory(manager, options.env);
    this.#options = { ...options, unitDirectory };
    this.#units = new LeaseBoundUnits({
      directory: options.guardDirectory,
      unitDirectory,
      systemctl: manager === 'user' ? ['systemctl', '--user'] : ['systemctl'],
    });
    const exportDirectory = join(defaultRuntimeDirectory(manager, options.env), 'systemd/units');
    this.#list = new UnitListCache(exportDirectory, clock);
    this.#calls = new ManagerCalls({
      address: defaultBusAddress(manager, options.env),
      matches: managerSignalMatchRules,
      clock,
      log,
      onSignal: (signal) => {
        this.#list.invalidate();
        this.#onSignal(signal);
      },
      onConnected: () => {
        this.#list.invalidate();
        this.#skips.forgetAll();
        this.#onNewPeer();
      },
      onLost: () => this.#jobPermits.releaseAll(),
      observer: options.observer,
    });
    this.timers = new LocalTimers(this.#calls, options);
    this.#timerSettings = new TimerSettingsKeeper(this.#units, this.#calls, options);
    this.#reader = new UnitReader({ ...options, calls: this.#calls, exportDirectory });
    this.#skips = new SkippedStartDetector({ calls: this.#calls, unitDirectory, log });
    this.#execWaits = new ServiceExecWaiter({
      skips: this.#skips,
      mainPid: (unit) => this.#reader.mainPid(unit),
      isBeforeExec,
      report: (end) => {
        this.#list.invalidate();
        this.#jobListeners.call(end);
      },
      clock,
      log,
    });
  }

  listUnits(): Promise<readonly LoadedUnit[]> {
    return this.#list.get(() => this.#execWaits.list(() => this.#fetchUnits()));
  }

  async findUnits(names: readonly string[]): Promise<readonly LoadedUnit[]> {
    if (names.length === 0) return [];
    // ListUnitsByNames would load the units. Names work as patterns, even with a backslash.
    const answer = await this.#calls.call('ListUnitsByPatterns', 'asas', [[], names]);
    return new UnitListDecoder().decode(answer).map(({ unit }) => unit);
  }

  async #fetchUnits(): Promise<readonly LoadedUnit[]> {
    const before = this.#jobs.paths();
    const rows = this.#rows.decode(await this.#calls.callUnlimited('ListUnits'));
    const queued = new Set(rows.map(({ jobPath }) => jobPath));
    const units = rows.map(({ unit }) => unit);
    this.#units.update(units);
    // JobRemoved precedes any list without the job, so the signals of these jobs were lost.
    this.#jobs.lost(before.filter((path) => !queued.has(path)));
    return units;
  }

  runs(units: readonly LoadedUnit[]): Promise<ReadonlyMap<string, InvocationResult>> {
    return this.#reader.runs(units);
  }

  restarts(names: readonly string[]): Promise<ReadonlyMap<string, number>> {
    return this.#reader.restarts(names);
  }

  runTimes(names: readonly string[]): Promise<ReadonlyMap<string, InvocationTimes>> {
    return this.#reader.runTimes(names);
  }

  dependents(names: readonly string[]): Promise<ReadonlyMap<string, UnitDependents>> {
    return this.#reader.dependents(names);
  }

  pastRun(name: string, invocationId: string | null): Promise<InvocationResult | null> {
    return readRunResultFromJournal(this.#options, name, invocationId);
  }

  start(name: string): Promise<void> {
    return this.#job('start', name);
  }

  async stop(name: string, isUnordered = false): Promise<void> {
    if (!isUnordered) return this.#job('stop', name);
    await this.#rejectHostUnit(name);
    await this.#calls.call('StopUnit', 'ss', [name, 'ignore-dependencies']);
    this.#list.invalidate();
  }

  restart(name: string): Promise<void> {
    return this.#job('restart', name);
  }

  async kill(name: string): Promise<void> {
    const [everything, sigkill] = ['all', 9];
    try {
      await this.#calls.call('KillUnit', 'ssi', [name, everything, sigkill]);
    } catch (error) {
      if (!(error instanceof SystemdRefusedError)) throw error;
      // The unit is not loaded, or its last process has just ended.
      this.#options.log.debug({ unit: name, err: error }, 'nothing to kill');
    } finally {
      this.#list.invalidate();
    }
  }

  async resetFailed(name: string): Promise<void> {
    try {
      await this.#calls.call('ResetFailedUnit', 's', [name]);
    } catch (error) {
      if (!isNoSuchUnit(error)) throw error;
    } finally {
      this.#list.invalidate();
    }
  }

  /**
   * Reloads systemd. If a reload is running, it queues another: that one may have read old files.
   */
  reload(): Promise<void> {
    const reload = (): Promise<void> => this.#reload();
    if (this.#reloading === null) return reload();
    this.#nextReload ??= this.#reloading.then(reload, reload);
    return this.#nextReload;
  }

  async isStopping(): Promise<boolean> {
    return (await this.#calls.managerProperty('SystemState')) === 'stopping';
  }

  async writeFile(name: string, file: FileToWrite): Promise<UnitFileWriteResult> {
    this.#hostDirectories ??= this.#readHostDirectories();
    const result = await this.#units.write(name, file, {
      hostDirectories: await this.#hostDirectories,
      startGuard: () => startLeaseGuard(this.#calls, this.#options.clock),
    });
    this.#timerSettings.fileChanged(name);
    return result;
  }

  async removeFile(name: string): Promise<void> {
    this.#execWaits.forget(name);
    this.#units.remove(name);
    this.#timerSettings.fileChanged(name);
    if (name.endsWith('.timer')) this.timers.forgetMissed(name);
    writeRunMark(this.#options.guardDirectory, name, null, this.#options);
  }

  async runMark(name: string): Promise<JobRunMark | null> {
    return readRunMark(this.#options.guardDirectory, name);
  }

  async setRunMark(name: string, mark: JobRunMark | null): Promise<void> {
    writeRunMark(this.#options.guardDirectory, name, mark, this.#options);
  }

  async extendLease(deadlines: LeaseDeadlines): Promise<void> {
    this.#units.guard.setDeadlines(deadlines);
  }

  async shortenLease(deadlines: LeaseDeadlines): Promise<void> {
    this.#units.guard.limitDeadlines(deadlines);
  }

  async leaseBoundUnits(): Promise<ReadonlySet<string>> {
    return this.#units.files.bound;
  }

  async configureTimers(timers: readonly TimerSettings[]): Promise<void> {
    await this.#timerSettings.update(timers, await this.listUnits());
  }

  async setEpoch(name: string, epoch: Revision): Promise<void> {
    this.#units.setEpoch(name, epoch);
  }

  async markFenced(names: readonly string[]): Promise<void> {
    this.#units.noteFenced(names);
  }

  async fenced(): Promise<ReadonlyMap<string, number>> {
    return this.#units.guard.fenced();
  }

  async clearFenced(name: string, note?: number): Promise<void> {
    this.#units.forgetFenced(name, note);
  }

  needsReload(): boolean {
    return this.#units.files.needsReload;
  }

  async files(): Promise<ReadonlyMap<string, string>> {
    return this.#units.list();
  }

  onJobEnd(listener: (end: JobEnd) => void): Unsubscribe {
    return this.#jobListeners.add(listener);
  }

  onChange(listener: () => void): Unsubscribe {
    return this.#changeListeners.add(listener);
  }

  async close(): Promise<void> {
    this.#execWaits.close();
    await this.#calls.close();
    this.#jobPermits.releaseAll();
    this.#jobPermits.close();
  }

  async #job(type: JobEnd['type'], name: string): Promise<void> {
    await this.#rejectHostUnit(name);
    this.#execWaits.requesting(name, type);
    const isEnding = (): boolean => type !== 'stop' && this.#units.hasEndingGuard(name);
    if (isEnding()) await waitForOldGuardToEnd(this.#calls, this.#options.clock, isEnding);
    if (type !== 'stop' && this.#units.timers.has(name)) await this.#timerSettings.startGuard();
    const permit = await this.#jobPermits.acquire();
    this.#jobs.requesting();
    this.#list.invalidate();
    if (type === 'stop') this.#skips.release(name);
    else this.#skips.hold(name);
    try {
      const [path] = await this.#calls.job(verbs[type], name);
      const request = { unit: name, type, onGone: () => permit.release() };
      this.#execWaits.accepted(name, this.#jobs.batchSize);
      const end = this.#jobs.accepted(asString(path), request);
      this.#list.invalidate();
      if (end !== null) this.#execWaits.ended(end);
    } catch (error) {
      this.#jobs.refused();
      this.#execWaits.forget(name);
      permit.release();
      if (type !== 'stop' || !isNoSuchUnit(error)) throw error;
      this.#jobListeners.call({ unit: name, type, result: 'done' });
    }
  }

  /** Throws if the host now has its own unit of this name, which muster must not start or stop. */
  async #rejectHostUnit(name: string): Promise<void> {
    this.#hostDirectories ??= this.#readHostDirectories();
    const reason = hostUnitConflict(name, await this.#hostDirectories);
    if (reason !== null) throw new HostUnitError(reason);
  }

  #reload(): Promise<void> {
    this.#nextReload = null;
    const reloadEnded = this.#units.reloadBegins();
    const reloaded = this.#calls.reload().then(reloadEnded);
    this.#reloading = reloaded.finally(() => {
      this.#reloading = null;
      this.#list.invalidate();
    });
    return this.#reloading;
  }

  async #readHostDirectories(): Promise<readonly string[]> {
    try {
      const loadPath = asArray(await this.#calls.managerProperty('UnitPath')).map(asString);
      const foreign = hostUnitDirectories(loadPath, this.#units.files.directory);
      if (foreign.length === loadPath.length) {
        this.#options.log.error(
          { directory: this.#units.files.directory, loadPath },
          'unit files are written to a directory that is not on the load path of systemd',
        );
      }
      return foreign;
    } catch (error) {
      this.#hostDirectories = null;
      throw error;
    }
  }

  #onSignal(signal: BusSignal): void {
    if (signal.member === 'NameOwnerChanged') this.#onNewPeer();
    if (signal.member !== 'JobRemoved') return;
    const [, path, unit, result] = signal.body;
    if (asString(unit).startsWith(healthCheckUnitPrefix)) return;
    this.timers.jobEnded(asString(unit));
    const ends = this.#jobs.removed(asString(path), asString(unit), asString(result));
    for (const end of ends) this.#execWaits.ended(end);
    // An expected job can end before its response is handled. It is reported then, not here.
    if (ends.length === 0 && !this.#execWaits.expects(asString(unit))) this.#changeListeners.call();
  }

  #onNewPeer(): void {
    this.#hostDirectories = null;
    this.#changeListeners.call();
  }
}
