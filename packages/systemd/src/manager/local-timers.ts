import { readFileSync, rmSync, statSync } from 'node:fs';
import { appendFile, mkdir, open, rename, utimes } from 'node:fs/promises';
import { join } from 'node:path';
import { skippedStartResult } from '@muster/core/interfaces/systemd';
import type { SystemdTimerStatus, SystemdTimers } from '@muster/core/interfaces/systemd';
import type { MissedRuns, TimerJobRun } from '@muster/core/model/timer';
import { SystemdRefusedError, tryOrNull } from '@muster/core/runtime/errors';
import { isDown } from '@muster/core/status/activity';
import { parseRecord } from '@muster/core/text/json-fields';
import { nextCalendarTimes } from '../commands/calendar-times.ts';
import { asArray, asString } from '../dbus/dbus-values.ts';
import type { ManagerCalls } from '../dbus/manager-calls.ts';
import { readInvocationResult, unitInterface } from '../dbus/unit-run.ts';
import { timerStampDirectory } from '../files/locations.ts';
import { replaceFile } from '../files/replace-file.ts';
import type { SystemdOptions } from './systemd-options.ts';

export const timerInterface = 'org.freedesktop.systemd1.Timer';

export class LocalTimers implements SystemdTimers {
  readonly #calls: ManagerCalls;
  readonly #options: SystemdOptions;
  readonly #directory: string;
  readonly #flushing = new Set<string>();
  /** For each triggered unit, the timers that have been read since its last job ended. */
  readonly #readSince = new Map<string, Set<string>>();

  constructor(calls: ManagerCalls, options: SystemdOptions) {
    this.#calls = calls;
    this.#options = options;
    this.#directory = timerStampDirectory(options.manager, options.env);
  }

  async read(name: string): Promise<SystemdTimerStatus | null> {
    try {
      return await this.#read(name);
    } catch (err) {
      if (!(err instanceof SystemdRefusedError)) throw err;
      this.#options.log.debug({ unit: name, err }, 'timer not read');
      return null;
    }
  }

  jobEnded(unit: string): void {
    this.#readSince.delete(unit);
  }

  wasJobRequested(name: string, job: string): boolean {
    return this.#readSince.get(job)?.has(name) !== true;
  }

  stamp(name: string): number | undefined {
    // An unreadable stamp file counts as missing, as it does for systemd.
    const stats = tryOrNull(() => statSync(this.#path(name), { bigint: true }));
    return stats === null ? undefined : Math.max(0, Number(stats.mtimeMs));
  }

  async raiseStamp(name: string, at: number): Promise<void> {
    if ((this.stamp(name) ?? 0) >= at) return;
    // Use a draft, because a file created in place would keep the current time if musterd died.
    const draft = join(this.#directory, `.new-${name}`);
    // Half a millisecond keeps the rounding of the fraction from giving an earlier time.
    const seconds = (at + 0.5) / 1000;
    await mkdir(this.#directory, { recursive: true, mode: 0o755 });
    await appendFile(draft, '');
    await utimes(draft, seconds, seconds);
    await rename(draft, this.#path(name));
  }

  async dueTimes(name: string, after: number): Promise<readonly number[] | null> {
    const entries = asArray(await this.#calls.property(name, timerInterface, 'TimersCalendar'));
    const expressions = entries.map((entry) => asString(asArray(entry)[1]));
    return nextCalendarTimes(this.#options, expressions, after);
  }

  async saveMissed(name: string, missed: MissedRuns): Promise<void> {
    const temporary = join(this.#directory, `.new-missed-${name}`);
    try {
      await mkdir(this.#directory, { recursive: true, mode: 0o755 });
      replaceFile(this.#missedPath(name), JSON.stringify(missed), { temporary, mode: 0o644 });
    } catch (err) {
      // The timer has to start all the same, because its job may be what frees the disk.
      this.#options.log.warn({ unit: name, err }, 'cannot save the missed runs of a timer');
    }
  }

  forgetMissed(name: string): void {
    tryOrNull(() => rmSync(this.#missedPath(name), { force: true }));
  }

  /** If the file cannot be read, the leader keeps what was reported before. */
  #missed(name: string): MissedRuns | undefined {
    const text = tryOrNull(() => readFileSync(this.#missedPath(name), 'utf8'));
    if (text === null) return undefined;
    const parsed = parseRecord(text, (f) => ({
      from: f.count('from'),
      until: f.count('until'),
      isMadeUp: f.flag('isMadeUp'),
    }));
    return parsed.type === 'malformed' ? undefined : parsed.record;
  }

  #missedPath(name: string): string {
    return join(this.#directory, `missed-${name}`);
  }

  #path(name: string): string {
    return join(this.#directory, `stamp-${name}`);
  }

  async #read(name: string): Promise<SystemdTimerStatus | null> {
    const get = (property: string) => this.#calls.property(name, timerInterface, property);
    // Read the stamp and the next time first, so that a trigger in between causes another read.
    const stamp = this.stamp(name);
    const started = this.#calls.property(name, unitInterface, 'InactiveExitTimestampMonotonic');
    const [startedAtUptime = 0, byCalendar, byUptime, firedAtUptime, firedAt, job, isPersistent] =
      await Promise.all([
        started.then(asMs),
        get('NextElapseUSecRealtime').then(asMs),
        get('NextElapseUSecMonotonic').then(asMs),
        get('LastTriggerUSecMonotonic').then(asMs),
        get('LastTriggerUSec').then(asMs),
        get('Unit').then(asString),
        get('Persistent'),
      ]);
    if (job === '') return null;
    this.#readSince.set(job, (this.#readSince.get(job) ?? new Set<string>()).add(name));
    const bootedAt = this.#options.clock.now() - Number(process.hrtime.bigint() / 1_000_000n);
    const next = Math.min(byCalendar ?? Infinity, bootedAt + (byUptime ?? Infinity));
    // A time that systemd has only taken from the stamp file has no monotonic counterpart, or that
    // of a trigger before the timer's restart.
    const last = (firedAtUptime ?? -1) < startedAtUptime ? undefined : firedAt;
    if (isPersistent === true && last !== undefined) void this.#flush(name);
    return {
      job,
      stamp: isPersistent === true ? stamp : undefined,
      last,
      next: next === Infinity ? undefined : Math.round(next),
      run: await this.#run(job, last),
      missed: this.#missed(name),
    };
  }

  async #run(job: string, triggeredAt = 0): Promise<TimerJobRun | undefined> {
    const get = (property: string) => this.#calls.property(job, unitInterface, property);
    // Read the start time first, so that a new run never gets the result of the previous one.
    const [began = 0, [queued], activeState, subState, ended = 0] = await Promise.all([
      get('InactiveExitTimestamp').then(asMs),
      get('Job').then(asArray),
      get('ActiveState').then(asString),
      get('SubState').then(asString),
      get('InactiveEnterTimestamp').then(asMs),
    ]);
    const at = Math.max(began, triggeredAt);
    if (at === 0) return undefined;
    if (Number(queued) !== 0) return { at, result: 'running' };
    if (!isDown({ activeState, subState })) {
      const isAtWork = job.endsWith('.service') && subState !== 'exited';
      return { at, result: isAtWork ? 'running' : 'success' };
    }
    if (ended < triggeredAt && activeState !== 'failed') {
      const [checked = 0, isMet, isAsserted] = await Promise.all([
        get('ConditionTimestamp').then(asMs),
        get('ConditionResult'),
        get('AssertResult'),
      ]);
      if (checked < triggeredAt) return { at, result: 'dependency' };
      if (isMet !== true) return { at, result: skippedStartResult };
      if (isAsserted !== true) return { at, result: 'assert' };
    }
    const read = (from: string, property: string) => this.#calls.property(job, from, property);
    const { result, exit } = await readInvocationResult(job, read);
    const tookMs = ended < at ? undefined : ended - at;
    return { at, result: result ?? 'success', exit: exit ?? undefined, tookMs };
  }

  /** Syncs a timer's stamp file. systemd does not, so a power cut could repeat the last run. */
  async #flush(name: string): Promise<void> {
    if (this.#flushing.has(name)) return;
    this.#flushing.add(name);
    try {
      await using file = await open(this.#path(name));
      await file.sync();
    } catch (err) {
      this.#options.log.debug({ unit: name, err }, 'stamp file not flushed');
    }
    this.#flushing.delete(name);
  }
}

/** Converts µs to ms. Returns undefined for systemd's "never": 0, or its maximum (null). */
function asMs(microseconds: unknown): number | undefined {
  const ms = Math.floor(Number(microseconds) / 1000);
  return ms > 0 && Number.isSafeInteger(ms) ? ms : undefined;
}
