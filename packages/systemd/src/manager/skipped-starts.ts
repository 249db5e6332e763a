import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { tryOrNull } from '@muster/core/runtime/errors';
import type { Log } from '@muster/core/runtime/log';
import type { ManagerCalls } from '../dbus/manager-calls.ts';
import { serviceInterface, unitInterface } from '../dbus/unit-run.ts';

/**
 * Finds out whether an unmet condition has skipped a start. systemd ends such a job with `done` and
 * unloads the unit at once, just as if its program had run and ended. So a unit whose file has a
 * condition is kept loaded, with RefUnit, until the answer has been read.
 */
export class SkippedStartDetector {
  readonly #calls: ManagerCalls;
  readonly #unitDirectory: string;
  readonly #log: Log;
  /** The units that are kept loaded with one RefUnit each, and the number of their latest start. */
  readonly #held = new Map<string, number>();
  #starts = 0;

  constructor(options: { calls: ManagerCalls; unitDirectory: string; log: Log }) {
    this.#calls = options.calls;
    this.#unitDirectory = options.unitDirectory;
    this.#log = options.log;
  }

  /** Keeps a unit loaded. Call it just before the job request, which D-Bus delivers after it. */
  hold(unit: string): void {
    if (!this.#hasCondition(unit)) return this.release(unit);
    if (!this.#held.has(unit)) void this.#call('RefUnit', unit);
    this.#held.set(unit, ++this.#starts);
  }

  holds(unit: string): boolean {
    return this.#held.has(unit);
  }

  /** Returns whether a condition skipped the job. Releases the unit, unless it was restarted. */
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

  /** Call this after a reconnect, because systemd drops the references of a closed connection. */
  forgetAll(): void {
    this.#held.clear();
  }

  #hasCondition(unit: string): boolean {
    // If the file cannot be read, the start fails too, and reports why.
    const text = tryOrNull(() => readFileSync(join(this.#unitDirectory, unit), 'utf8'));
    return /^\s*(?:Condition\w+|ExecCondition)\s*=/m.test(text ?? '');
  }

  async #call(member: 'RefUnit' | 'UnrefUnit', unit: string): Promise<void> {
    await this.#calls.call(member, 's', [unit]).catch((err: unknown) => {
      this.#log.debug({ err, unit, member }, 'a skipped start may be taken for one that has ended');
    });
  }
}
