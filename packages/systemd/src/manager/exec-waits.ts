import { existsSync, readlinkSync } from 'node:fs';
import { skippedStartResult } from '@muster/core/interfaces/systemd';
import type { JobEnd, LoadedUnit } from '@muster/core/interfaces/systemd';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { unlessMissing } from '../programs/system-errors.ts';
import type { SkippedStartDetector } from './skipped-starts.ts';

export interface ExecWaiterOptions extends ClockAndLog {
  /** Returns 0 if the service has no main process. */
  readonly mainPid: (unit: string) => Promise<number>;
  readonly isBeforeExec: (pid: number) => boolean;
  readonly skips: Pick<SkippedStartDetector, 'holds' | 'wasSkipped' | 'release'>;
  readonly report: (end: JobEnd) => void;
}

/** Larger batches of jobs skip the wait for exec, whose polling would slow a big launch down. */
const maxBatchSize = 10;
/** The longest wait for exec. `Type=idle` or a slow lookup of `User=` can exceed it. */
const limitMs = 2_000;

/**
 * Makes the start job of a service appear to last until its program has been executed, or until
 * systemd has noticed that it cannot be. With `Type=simple` the real job ends earlier, and a
 * service whose program is missing is active for some milliseconds. The job of a unit with a
 * condition lasts until it is known whether that has skipped it.
 */
export class ServiceExecWaiter {
  readonly #options: ExecWaiterOptions;
  /** The services whose next job result is to be delayed. */
  readonly #expected = new Set<string>();
  /** The delayed job results of each unit. There are several if systemd has merged requests. */
  readonly #held = new Map<string, JobEnd[]>();
  /** For each pending request to list the units, the results that were delayed during it. */
  readonly #heldDuringLists = new Set<Map<string, JobEnd[]>>();

  constructor(options: ExecWaiterOptions) {
    this.#options = options;
  }

  /**
   * Call this before a job is requested. It releases the delayed result of the unit's last job, but
   * drops one of the same type, because that would be mistaken for the result of the new job.
   */
  requesting(unit: string, type: JobEnd['type']): void {
    this.#release(unit, type);
    if (type !== 'stop' && unit.endsWith('.service')) this.#expected.add(unit);
    else this.#expected.delete(unit);
  }

  /** Call this when systemd accepts a job. `batchSize` is how many were requested together. */
  accepted(unit: string, batchSize: number): void {
    if (batchSize > maxBatchSize) this.#expected.delete(unit);
  }

  /** Call this if no job result will come: the request was refused, or the unit is removed. */
  forget(unit: string): void {
    this.#options.skips.release(unit);
    this.#expected.delete(unit);
  }

  /** Returns whether a start of this service was requested, and its result is to be delayed. */
  expects(unit: string): boolean {
    return this.#expected.has(unit);
  }

  /** Reports the end of a job, now or later. */
  ended(end: JobEnd): void {
    const { unit, type, result } = end;
    const earlier = this.#held.get(unit);
    if (earlier !== undefined) {
      earlier.push(end);
      return;
    }
    // A job is canceled when the next one replaces it, and that one is still expected.
    const isStart = type !== 'stop' && result !== 'canceled';
    const { skips } = this.#options;
    const awaitsExec = isStart && this.#expected.delete(unit);
    if (result !== 'done' || !(awaitsExec || (isStart && skips.holds(unit)))) {
      if (isStart) skips.release(unit);
      this.#options.report(end);
      return;
    }
    const ends = [end];
    for (const held of [this.#held, ...this.#heldDuringLists]) held.set(unit, ends);
    void this.#wait(unit, ends, awaitsExec);
  }

  /** Lists the units with `fetch`, and shows a job for each unit whose result is delayed. */
  async list(fetch: () => Promise<readonly LoadedUnit[]>): Promise<readonly LoadedUnit[]> {
    const held = new Map(this.#held);
    this.#heldDuringLists.add(held);
    const units = await fetch().finally(() => this.#heldDuringLists.delete(held));
    if (held.size === 0) return units;
    return units.map((unit) => {
      const job = held.get(unit.name)?.[0]?.type;
      return job === undefined || unit.job !== null ? unit : { ...unit, job };
    });
  }

  /** Ends all waits without a report. */
  close(): void {
    this.#held.clear();
  }

  #release(unit: string, droppedType?: JobEnd['type']): void {
    const ends = this.#held.get(unit) ?? [];
    this.#held.delete(unit);
    for (const end of ends) if (end.type !== droppedType) this.#options.report(end);
  }

  async #wait(unit: string, ends: JobEnd[], awaitsExec: boolean): Promise<void> {
    const { mainPid, isBeforeExec, skips, clock, log } = this.#options;
    const isCurrentWait = (): boolean => this.#held.get(unit) === ends;
    const began = clock.monotonic();
    try {
      if (skips.holds(unit) && (await skips.wasSkipped(unit))) {
        for (const [i, end] of ends.entries()) ends[i] = { ...end, result: skippedStartResult };
      }
      const pid = awaitsExec ? await mainPid(unit) : 0;
      while (pid > 0 && isCurrentWait() && isBeforeExec(pid)) {
        const waitedMs = clock.monotonic() - began;
        if (waitedMs >= limitMs) break;
        await clock.sleep(Math.max(1, Math.floor(waitedMs / 10)), new AbortController().signal);
      }
    } catch (err) {
      log.debug({ err, unit }, 'cannot see whether the program has been executed');
    }
    if (isCurrentWait()) this.#release(unit);
  }
}

/** Matches what a service runs before exec: systemd-executor, or before version 255 systemd. */
const systemdProgram = /\/systemd(?:-executor)?(?: \(deleted\))?$/;

/**
 * Returns whether a child of systemd still runs systemd's code, or has ended and is not reaped yet.
 * systemd reaps a process after it has changed the state of its unit.
 * @throws if this process may not look at the other one
 */
export function isBeforeExec(pid: number): boolean {
  const program = unlessMissing(() => readlinkSync(`/proc/${pid}/exe`), 'ESRCH');
  // A process that has ended has no program any more.
  return program === null ? existsSync(`/proc/${pid}`) : systemdProgram.test(program);
}
