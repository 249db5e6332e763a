import { earlierDeadlines } from '@muster/core/model/lease-term';
import type { LeaseDeadlines } from '@muster/core/model/lease-term';
import type { Clock } from '@muster/core/runtime/clock';
import { SystemdUnavailableError } from '@muster/core/runtime/errors';
import { isLeaseBound } from '../files/lease-binding.ts';
import type { FakeUnit } from './fake-unit.ts';
import type { FakeUnits } from './fake-units.ts';

const checkIntervalMs = 1_000;

/** Plays the lease guard: it stops lease-bound units of the fake when the lease ends. */
export class FakeGuard {
  readonly #clock: Clock;
  readonly #units: FakeUnits;
  readonly #fenced = new Map<string, number>();
  readonly #timers = new Set<string>();
  /** The number of marks so far. Each mark gets the next number. */
  #marks = 0;
  #deadlines: LeaseDeadlines | null = null;
  /** Changes when the guard starts, hangs or ends, so that an earlier `#watch` ends. */
  #run = 0;
  /** Each guard has its own signal, because a shared one would keep old guards in memory. */
  readonly #never = new AbortController().signal;
  #isUp = false;
  #isHung = false;
  #isDeaf = false;

  constructor(clock: Clock, units: FakeUnits) {
    this.#clock = clock;
    this.#units = units;
  }

  /** Maps a fenced unit to the number of its mark. */
  get fenced(): Map<string, number> {
    return this.#fenced;
  }

  /** @throws {SystemdUnavailableError} after `deafen(true)` */
  setDeadlines(deadlines: LeaseDeadlines): void {
    if (this.#isDeaf)
      throw new SystemdUnavailableError('the deadlines of the fake guard cannot be written');
    this.#deadlines = deadlines;
  }

  /** @throws {SystemdUnavailableError} after `deafen(true)` */
  limitDeadlines(deadlines: LeaseDeadlines): void {
    if (this.#deadlines !== null) this.setDeadlines(earlierDeadlines(this.#deadlines, deadlines));
  }

  /** @throws {SystemdUnavailableError} after `deafen(true)` */
  markFenced(names: readonly string[]): void {
    if (this.#isDeaf && names.length > 0)
      throw new SystemdUnavailableError('the marks of the fake guard cannot be written');
    for (const name of names) this.#mark(name);
  }

  setTimer(name: string, isGuarded: boolean): void {
    if (!isGuarded) return void this.#timers.delete(name);
    this.#timers.add(name);
    if (!this.#isHung && this.#units.get(name)?.activeState === 'active') this.#start();
  }

  /** Whether the unit ends with the lease. */
  stops(name: string, text: string): boolean {
    return this.#timers.has(name) || isLeaseBound(name, text);
  }

  /** Whether a unit can start now. If it is lease-bound, this starts the guard. */
  admits(unit: FakeUnit): boolean {
    if (!this.#isHung && this.#timers.has(unit.name)) this.#start();
    if (this.#isHung || !isLeaseBound(unit.name, unit.text)) return true;
    if (this.#remainingMs('stopAt') <= 0) return false;
    this.#start();
    return true;
  }

  /** Handles a daemon-reload, which may have made running units lease-bound. */
  reloaded(): void {
    if (this.#isHung) return;
    if (this.#bound().length > 0 && this.#remainingMs('stopAt') > 0) this.#start();
  }

  /** From now on the guard looks active but does nothing, until a reboot. */
  hang(): void {
    this.#isHung = true;
    this.#run += 1;
  }

  /** While true, deadlines and marks cannot be written, as when /run is full. */
  deafen(isDeaf: boolean): void {
    this.#isDeaf = isDeaf;
  }

  /** Ends the guard at a reboot. */
  end(): void {
    this.#run += 1;
    this.#isUp = false;
    this.#isHung = false;
  }

  /** Removes the guard's files in /run. */
  clear(): void {
    this.#deadlines = null;
    this.#fenced.clear();
    this.#timers.clear();
  }

  #mark(unit: string): void {
    this.#marks += 1;
    this.#fenced.set(unit, this.#marks);
  }

  #remainingMs(deadline: keyof LeaseDeadlines): number {
    return (this.#deadlines?.[deadline] ?? 0) - this.#clock.monotonic();
  }

  #start(): void {
    if (this.#isUp) return;
    this.#isUp = true;
    this.#run += 1;
    void this.#watch(this.#run);
  }

  async #watch(run: number): Promise<void> {
    do {
      await this.#clock.sleep(Math.min(checkIntervalMs, this.#remainingMs('stopAt')), this.#never);
      if (this.#run !== run) return;
    } while (this.#remainingMs('stopAt') > 0 && this.#bound().length > 0);
    this.#isUp = false;
    for (const unit of this.#bound()) {
      if (unit.activeState !== 'deactivating') this.#mark(unit.name);
      this.#units.run('stop', unit, false);
    }
    while (this.#bound().length > 0) {
      await this.#clock.sleep(
        Math.max(100, Math.min(checkIntervalMs, this.#remainingMs('killAt'))),
        this.#never,
      );
      if (this.#run !== run) return;
      if (this.#remainingMs('killAt') <= 0)
        for (const unit of this.#bound()) this.#units.kill(unit);
    }
  }

  /** Returns the lease-bound units that are up. */
  #bound(): FakeUnit[] {
    return this.#units
      .all()
      .filter(({ activeState }) => activeState !== 'inactive' && activeState !== 'failed')
      .filter(({ name, text }) => this.stops(name, text));
  }
}
