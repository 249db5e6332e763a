import {
  existsSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { earlierDeadlines } from '@muster/core/model/lease-term';
import type { LeaseDeadlines } from '@muster/core/model/lease-term';
import type { Revision } from '@muster/core/model/unit';
import { epochFilePath, leaseGuardUnitName } from '../files/lease-binding.ts';
import {
  replaceFile,
  replaceFileUsingSpare,
  spareFileSuffix,
  withWriteErrorPath,
} from '../files/replace-file.ts';
import { leaseGuardUnitText } from './guard-unit.ts';
import leaseGuardScript from './lease-guard.sh' with { type: 'text' };

export interface LeaseGuardOptions {
  /** A directory of musterd that a reboot empties. */
  readonly directory: string;
  /** A directory on systemd's load path. */
  readonly unitDirectory: string;
  /** The command that calls this manager, such as `systemctl` and `--user`. */
  readonly systemctl: readonly string[];
}

/**
 * The files of the lease guard: `muster-lease.service` stops units with `OnPartition=stop` when the
 * machine loses its lease. systemd runs the guard, so it does not need musterd.
 */
export class LeaseGuard {
  readonly #options: LeaseGuardOptions;
  #deadlines: LeaseDeadlines | null = null;
  #isInstalled = false;
  /** Whether the installed guard is the one of this musterd version. */
  #isCurrent = false;

  constructor(options: LeaseGuardOptions) {
    this.#options = options;
  }

  /** Sets the deadlines. They are written to disk only while units are bound to the lease. */
  setDeadlines(deadlines: LeaseDeadlines): void {
    this.#deadlines = deadlines;
    if (this.#isInstalled) this.#writeDeadlines();
  }

  /** Like `setDeadlines`, but never moves a deadline to a later time. */
  limitDeadlines(deadlines: LeaseDeadlines): void {
    const current = this.#deadlines ?? this.#readDeadlines();
    if (current !== null) this.setDeadlines(earlierDeadlines(current, deadlines));
  }

  /** Installs the guard and the directories that lease-bound units need. */
  install(): void {
    if (this.#isCurrent) return;
    const { directory, unitDirectory, systemctl } = this.#options;
    const unitPath = join(unitDirectory, leaseGuardUnitName);
    mkdirSync(join(directory, 'fenced'), { recursive: true, mode: 0o755 });
    mkdirSync(join(directory, 'epoch'), { recursive: true, mode: 0o755 });
    // If /run is too full to replace the previous release's guard, that one still needs deadlines.
    this.#isInstalled ||= existsSync(unitPath);
    const isReplaced = replaceIfOther(join(directory, 'lease-guard'), leaseGuardScript);
    // The script of another version does not remove this file when it starts.
    if (isReplaced) rmSync(join(directory, 'ending'), { force: true });
    replaceIfOther(unitPath, leaseGuardUnitText(directory, systemctl));
    this.#isInstalled = true;
    this.#isCurrent = true;
    this.#writeDeadlines();
  }

  /**
   * Removes the guard when no unit is bound to the lease. If it is running, it ends by itself,
   * because its `lease` file is gone.
   */
  uninstall(): void {
    if (!this.#isInstalled) return;
    const { directory, unitDirectory } = this.#options;
    this.#isInstalled = false;
    this.#isCurrent = false;
    rmSync(join(unitDirectory, leaseGuardUnitName), { force: true });
    for (const file of ['lease', `lease${spareFileSuffix}`, 'ending'])
      rmSync(join(directory, file), { force: true });
    for (const folder of ['fenced', 'epoch', 'timers'])
      rmSync(join(directory, folder), { force: true, recursive: true });
  }

  /** Returns the timers that the guard stops when it ends. They have no `BindsTo=`. */
  timers(): string[] {
    const directory = join(this.#options.directory, 'timers');
    return existsSync(directory) ? readdirSync(directory) : [];
  }

  setTimer(name: string, isGuarded: boolean): void {
    const directory = join(this.#options.directory, 'timers');
    if (!isGuarded) return rmSync(join(directory, name), { force: true });
    withWriteErrorPath(directory, () => {
      mkdirSync(directory, { recursive: true, mode: 0o755 });
      writeFileSync(join(directory, name), '');
    });
  }

  setEpoch(unit: string, epoch: Revision): void {
    replaceIfOther(epochFilePath(this.#options.directory, unit), `MUSTER_EPOCH=${epoch}\n`);
  }

  /** Returns whether the guard has decided to end, and no new one has started since. */
  isEnding(): boolean {
    return existsSync(join(this.#options.directory, 'ending'));
  }

  noteFenced(units: readonly string[]): void {
    for (const unit of units) writeFileSync(this.#markOf(unit), '');
  }

  /**
   * Returns the fenced units with the time of their marks. The guard writes a new mark each time it
   * stops a unit.
   */
  fenced(): ReadonlyMap<string, number> {
    const marks = new Map<string, number>();
    if (!this.#isInstalled) return marks;
    for (const unit of readdirSync(join(this.#options.directory, 'fenced'))) {
      const time = this.#markTime(unit);
      if (time !== null) marks.set(unit, time);
    }
    return marks;
  }

  /** Removes a unit's fenced mark. With `time`, it does so only if the mark still has that time. */
  forgetFenced(unit: string, time?: number): void {
    if (!this.#isInstalled) return;
    if (time !== undefined && this.#markTime(unit) !== time) return;
    rmSync(this.#markOf(unit), { force: true });
  }

  forget(unit: string): void {
    this.forgetFenced(unit);
    rmSync(epochFilePath(this.#options.directory, unit), { force: true });
  }

  /**
   * Writes the guard's `lease` file. Without it no lease-bound unit can start, and with a stale one
   * the guard stops them. A full /run must not cause that, so this uses `replaceFileUsingSpare`.
   */
  #writeDeadlines(): void {
    if (this.#deadlines === null) return;
    const { stopAt, killAt } = this.#deadlines;
    // The times are rounded down, so that the guard acts slightly early and never late.
    const hundredths = [stopAt, killAt].map((ms) => Math.max(0, Math.floor(ms / 10)));
    const path = join(this.#options.directory, 'lease');
    replaceFileUsingSpare(path, `${hundredths.join(' ').padEnd(40)}\n`);
  }

  /** Returns the deadlines that an earlier musterd process wrote, or null if there are none. */
  #readDeadlines(): LeaseDeadlines | null {
    const path = join(this.#options.directory, 'lease');
    if (statSync(path, { throwIfNoEntry: false }) === undefined) return null;
    const [stopAt = 0, killAt = 0] = readFileSync(path, 'utf8')
      .split(' ')
      .map((hundredths) => Number.parseInt(hundredths, 10) * 10 || 0);
    return { stopAt, killAt };
  }

  #markTime(unit: string): number | null {
    return statSync(this.#markOf(unit), { throwIfNoEntry: false })?.mtimeMs ?? null;
  }

  #markOf(unit: string): string {
    return join(this.#options.directory, 'fenced', unit);
  }
}

/** Writes the file unless it already has this content. Returns whether it was written. */
function replaceIfOther(path: string, content: string): boolean {
  const isFile = statSync(path, { throwIfNoEntry: false })?.isFile() === true;
  if (isFile && readFileSync(path, 'utf8') === content) return false;
  replaceFile(path, content, { temporary: `${path}.${process.pid}.tmp`, mode: 0o644 });
  return true;
}
