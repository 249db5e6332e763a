import type { Clock, JobEnd, Log } from '@muster/core';

export interface ExecWaitsOptions {
  /** Returns 0 if the service has no main process. */
  readonly mainPid: (unit: string) => Promise<number>;
  readonly isBeforeExec: (pid: number) => boolean;
  readonly report: (end: JobEnd) => void;
  readonly clock: Clock;
  readonly log: Log;
}

/** A wait costs a D-Bus call and some polling, which would slow a large launch down. */
const maxBatchSize = 10;
/** `Type=idle` or a slow lookup of `User=` can take longer. The end is then reported anyway. */
const limitMs = 2_000;

/**
 * Holds back the end of a start job until the service's program has been executed, or until systemd
 * has noticed that it cannot be. With `Type=simple` the job ends earlier, and a service whose program
 * is missing is active for some milliseconds.
 */
export class ExecWaits {
  readonly #options: ExecWaitsOptions;
  readonly #held = new Map<string, JobEnd>();

  constructor(options: ExecWaitsOptions) {
    this.#options = options;
  }

  /**
   * Reports the end of a job once, now or later.
   * @param batchSize - the number of jobs that were last requested together
   */
  add(end: JobEnd, batchSize: number): void {
    this.release(end.unit);
    const hasStarted = end.type !== 'stop' && end.result === 'done';
    if (!hasStarted || !end.unit.endsWith('.service') || batchSize > maxBatchSize) {
      this.#options.report(end);
      return;
    }
    this.#held.set(end.unit, end);
    void this.#wait(end);
  }

  /** Reports the unit's end now, if one is held back. Call this before its next job is requested. */
  release(unit: string): void {
    const end = this.#held.get(unit);
    if (end === undefined) return;
    this.#held.delete(unit);
    this.#options.report(end);
  }

  /** Ends all waits without a report. */
  close(): void {
    this.#held.clear();
  }

  async #wait(end: JobEnd): Promise<void> {
    const { mainPid, isBeforeExec, clock, log } = this.#options;
    const isHeld = (): boolean => this.#held.get(end.unit) === end;
    const began = clock.monotonic();
    try {
      const pid = await mainPid(end.unit);
      while (pid > 0 && isHeld() && isBeforeExec(pid)) {
        const waitedMs = clock.monotonic() - began;
        if (waitedMs >= limitMs) break;
        await clock.sleep(Math.max(1, Math.floor(waitedMs / 10)), new AbortController().signal);
      }
    } catch (err) {
      log.debug({ err, unit: end.unit }, 'cannot see whether the program has been executed');
    }
    if (isHeld()) this.release(end.unit);
  }
}
