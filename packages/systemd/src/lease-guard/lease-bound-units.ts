import type { UnitFileWriteResult, LoadedUnit, Systemd } from '@muster/core/interfaces/systemd';
import type { Revision } from '@muster/core/model/unit';
import { succeeds } from '@muster/core/runtime/errors';
import { execUnitNamePrefix } from '../dbus/unit-names.ts';
import { isLeaseBound, leaseGuardUnitName } from '../files/lease-binding.ts';
import { CannotWriteError } from '../files/replace-file.ts';
import { ManagedUnitFiles } from '../files/unit-files.ts';
import { LeaseGuard } from './lease-guard.ts';
import type { LeaseGuardOptions } from './lease-guard.ts';

export type FileToWrite = Parameters<Systemd['writeFile']>[1];

interface WriteContext {
  readonly hostDirectories: readonly string[];
  readonly startGuard: () => Promise<void>;
}

/**
 * muster's own unit files, and the lease guard, which is installed while units are bound to the
 * lease. These "lease-bound" units have `OnPartition=stop`. The guard also stops the timers that
 * can fail over.
 */
export class LeaseBoundUnits {
  readonly files: ManagedUnitFiles;
  readonly guard: LeaseGuard;
  /** Units that systemd may have loaded as lease-bound, even if their files have changed since. */
  readonly #loaded = new Set<string>();
  /**
   * The lease-bound units that were active in the last list, or null if the guard was not active.
   */
  #upBefore: readonly string[] | null = null;
  #wasGuardNeeded = false;
  readonly #timers: Set<string>;

  constructor(options: LeaseGuardOptions) {
    this.files = new ManagedUnitFiles(options.unitDirectory, options.directory);
    this.files.prepare();
    this.guard = new LeaseGuard(options);
    this.#timers = new Set(this.guard.timers());
    // Units of an earlier musterd process are still running and need the guard from the start.
    this.list();
  }

  /**
   * Writes a unit file. Before it binds an existing unit to the lease, it starts the guard: systemd
   * stops a running unit as soon as it is bound to a unit that is not active.
   */
  async write(
    name: string,
    file: FileToWrite,
    context: WriteContext,
  ): Promise<UnitFileWriteResult> {
    if (isLeaseBound(name, file.text)) {
      this.#loaded.add(name);
      this.guard.install();
      if (this.files.isUnbound(name)) await context.startGuard();
      this.guard.install();
      this.guard.setEpoch(name, file.epoch ?? 0);
    } else if (!this.#timers.has(name)) {
      // Its MUSTER_EPOCH stays until systemd reads the file.
      this.guard.forgetFenced(name);
    }
    const written = this.files.write(name, file, context.hostDirectories);
    this.#updateGuard();
    return written;
  }

  remove(name: string): void {
    this.files.remove(name);
    this.guard.forget(name);
    this.#loaded.delete(name);
    this.guardTimer(name, false);
    this.#updateGuard();
  }

  get timers(): ReadonlySet<string> {
    return this.#timers;
  }

  /** Says whether the guard stops a timer. A fenced one stays, because its mark needs the guard. */
  guardTimer(name: string, isGuarded: boolean): void {
    if (isGuarded === this.#timers.has(name)) return;
    if (!isGuarded && this.guard.fenced().has(name)) return;
    this.guard.setTimer(name, isGuarded);
    if (isGuarded) this.#timers.add(name);
    else this.#timers.delete(name);
    this.#updateGuard();
  }

  /** Call this when a daemon-reload begins, and the returned function when it has succeeded. */
  reloadBegins(): () => void {
    const reloadEnded = this.files.reloadBegins();
    const unbound = this.#unbound();
    return () => {
      reloadEnded();
      this.#forgetUnless((name) => !unbound.includes(name));
    };
  }

  list(): ReadonlyMap<string, string> {
    const files = this.files.list();
    this.#updateGuard();
    return files;
  }

  setEpoch(name: string, epoch: Revision): void {
    if (this.files.bound.has(name)) this.guard.setEpoch(name, epoch);
  }

  /** Compares a new list of systemd's loaded units with the last one. Call this with every list. */
  update(units: readonly LoadedUnit[]): void {
    if (this.#unbound().length > 0) {
      const loaded = new Set(units.map(({ name }) => name));
      this.#forgetUnless((name) => loaded.has(name));
    }
    if (this.files.bound.size === 0) {
      this.#upBefore = null;
      return;
    }
    const up = units.filter(({ activeState }) => activeState === 'active').map(({ name }) => name);
    const isGuardUp = up.includes(leaseGuardUnitName);
    // A guard that was killed could not mark the units that systemd stopped with it.
    const unmarked = isGuardUp ? null : this.#upBefore;
    // A failure must not keep the units from being listed.
    if (unmarked !== null && !succeeds(() => this.guard.noteFenced(unmarked))) return;
    this.#upBefore = isGuardUp ? up.filter((name) => this.files.bound.has(name)) : null;
  }

  /** Returns whether the unit is bound to the lease, and the last guard has decided to end. */
  hasEndingGuard(name: string): boolean {
    return this.files.bound.has(name) && this.guard.isEnding();
  }

  noteFenced(names: readonly string[]): void {
    this.guard.noteFenced(names.filter((name) => this.files.bound.has(name)));
  }

  forgetFenced(name: string, note?: number): void {
    if (this.files.bound.has(name) || this.#timers.has(name) || name.startsWith(execUnitNamePrefix))
      this.guard.forgetFenced(name, note);
  }

  /** Returns units that may be loaded as lease-bound although their files no longer say so. */
  #unbound(): string[] {
    return [...this.#loaded.difference(this.files.bound)];
  }

  /** Forgets the formerly lease-bound units for which `mayBeBound` is false. */
  #forgetUnless(mayBeBound: (name: string) => boolean): void {
    for (const name of this.#unbound()) if (!mayBeBound(name)) this.#loaded.delete(name);
    this.#updateGuard();
  }

  /**
   * Installs or removes the guard. If that fails, the next list of files tries again. Until then no
   * lease-bound unit can start, but everything else works.
   */
  #updateGuard(): void {
    // List the files again, because `musterctl run` may have added a lease-bound service.
    if (this.#wasGuardNeeded && this.#loaded.size === 0) this.files.list();
    for (const name of this.files.bound) this.#loaded.add(name);
    this.#wasGuardNeeded = this.#loaded.size > 0;
    try {
      if (this.#loaded.size + this.#timers.size > 0) this.guard.install();
      else this.guard.uninstall();
    } catch (error) {
      if (!(error instanceof CannotWriteError)) throw error;
    }
  }
}
