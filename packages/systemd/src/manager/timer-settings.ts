import type { LoadedUnit, TimerSettings } from '@muster/core/interfaces/systemd';
import { SystemdRefusedError } from '@muster/core/runtime/errors';
import type { ClockAndLog } from '@muster/core/runtime/log';
import type { ManagerCalls } from '../dbus/manager-calls.ts';
import { leaseGuardUnitName } from '../files/lease-binding.ts';
import { CannotWriteError } from '../files/replace-file.ts';
import type { LeaseBoundUnits } from '../lease-guard/lease-bound-units.ts';
import { hasElapsed, readFirstDelay } from './elapsed-delays.ts';
import type { FirstDelay } from './elapsed-delays.ts';

/** Writes what `Systemd.configureTimers` asks for, and keeps the lease guard running for timers. */
export class TimerSettingsKeeper {
  readonly #units: LeaseBoundUnits;
  readonly #calls: ManagerCalls;
  readonly #log: ClockAndLog['log'];
  /** The delays of the timers' files, as far as they have been read since they were written. */
  readonly #delays = new Map<string, FirstDelay | null>();
  #wanted: ReadonlyMap<string, TimerSettings> = new Map();
  #loaded: ReadonlyMap<string, LoadedUnit> = new Map();

  constructor(units: LeaseBoundUnits, calls: ManagerCalls, { log }: ClockAndLog) {
    this.#units = units;
    this.#calls = calls;
    this.#log = log;
  }

  async update(timers: readonly TimerSettings[], loaded: readonly LoadedUnit[]): Promise<void> {
    this.#wanted = new Map(timers.map((timer) => [timer.name, timer]));
    this.#loaded = new Map(loaded.map((unit) => [unit.name, unit]));
    for (const { name } of timers) this.#apply(name);
    await Promise.all(timers.map(({ name }) => this.#dropElapsedDelay(name)));

    const isActive = (name: string): boolean => this.#loaded.get(name)?.activeState === 'active';
    if (isActive(leaseGuardUnitName) || this.#loaded.get(leaseGuardUnitName)?.job != null) return;
    if (this.#units.timers.values().some(isActive)) await this.startGuard();
  }

  /** Call this when a unit's file has been written or removed. */
  fileChanged(name: string): void {
    this.#delays.delete(name);
    this.#apply(name);
  }

  /** Does nothing until muster has a file for the timer, because the name may be the host's. */
  #apply(name: string): void {
    const wanted = this.#wanted.get(name);
    if (wanted === undefined || !this.#units.files.has(name)) return;
    try {
      this.#units.guardTimer(name, wanted.needsLease);
      this.#units.files.setPersistent(name, wanted.addsPersistent, this.#loaded.has(name));
    } catch (err) {
      if (!(err instanceof CannotWriteError)) throw err;
      this.#log.warn({ unit: name, err }, 'cannot write the settings of a timer');
    }
  }

  async #dropElapsedDelay(name: string): Promise<void> {
    const { files } = this.#units;
    const delay = this.#delays.getOrInsertComputed(name, () => readFirstDelay(files.textOf(name)));
    if (delay === null) return;
    try {
      const isActive = this.#loaded.get(name)?.activeState === 'active';
      const isOver = isActive && (await hasElapsed(this.#calls, name, delay));
      files.setTimes(name, isOver ? delay.laterTimes : null);
    } catch (err) {
      if (!(err instanceof CannotWriteError || err instanceof SystemdRefusedError)) throw err;
      this.#log.warn({ unit: name, err }, 'cannot keep a reload from firing a timer again');
    }
  }

  /** Without a lease the guard fails at once, and stops the timers that are up. */
  async startGuard(): Promise<void> {
    try {
      await this.#calls.job('StartUnit', leaseGuardUnitName);
    } catch (err) {
      if (!(err instanceof SystemdRefusedError)) throw err;
      this.#log.warn({ err }, 'cannot start the lease guard');
    }
  }
}
