import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Log } from '@muster/core';
import type { ManagerCalls } from '../dbus/manager-calls.ts';
import { serviceInterface, unitInterface } from '../dbus/unit-run.ts';

/**
 * Finds out whether an unmet condition has skipped a start. systemd ends such a job with `done` and
 * unloads the unit at once, just as if its program had run and ended. So a unit whose file has a
 * condition is kept loaded, with RefUnit, until the answer has been read.
 */
export class SkippedStarts {
  readonly #calls: ManagerCalls;
  readonly #unitDirectory: string;
  readonly #log: Log;
  /** Unit → the number of its latest start. Each of them has one reference. */
  readonly #held = new Map<string, number>();
  #starts = 0;

  constructor(options: { calls: ManagerCalls; unitDirectory: string; log: Log }) {
    this.#calls = options.calls;
    this.#unitDirectory = options.unitDirectory;
    this.#log = options.log;
  }

  /** Call this just before the job is requested. Calls keep their order, so it need not wait. */
  hold(unit: string): void {
    if (!this.#hasCondition(unit)) return this.release(unit);
    if (!this.#held.has(unit)) void this.#call('RefUnit', unit);
    this.#held.set(unit, ++this.#starts);
  }

  holds(unit: string): boolean {
    return this.#held.has(unit);
  }

  /** Call this after the job has ended. It releases the unit, unless that was started again. */
  async wasSkipped(unit: string): Promise<boolean> {
    const start = this.#held.get(unit);
    if (start === undefined) return false;
    try {
      const [isMet, checkedAt, result] = await Promise.all([
        this.#calls.property(unit, unitInterface, 'ConditionResult'),
        this.#calls.property(unit, unitInterface, 'ConditionTimestampMonotonic'),
        unit.endsWith('.service') ? this.#calls.property(unit, serviceInterface, 'Result') : null,
      ]);
      return (isMet === false && Number(checkedAt) > 0) || result === 'exec-condition';
    } finally {
      if (this.#held.get(unit) === start) this.release(unit);
    }
  }

  release(unit: string): void {
    if (this.#held.delete(unit)) void this.#call('UnrefUnit', unit);
  }

  /** systemd drops the references of a connection that has ended. */
  forgetAll(): void {
    this.#held.clear();
  }

  #hasCondition(unit: string): boolean {
    try {
      const text = readFileSync(join(this.#unitDirectory, unit), 'utf8');
      return /^\s*(?:Condition\w+|ExecCondition)\s*=/m.test(text);
    } catch {
      // The start fails too, and says why.
      return false;
    }
  }

  async #call(member: 'RefUnit' | 'UnrefUnit', unit: string): Promise<void> {
    await this.#calls.call(member, 's', [unit]).catch((err: unknown) => {
      this.#log.debug({ err, unit, member }, 'a skipped start may be taken for one that has ended');
    });
  }
}
