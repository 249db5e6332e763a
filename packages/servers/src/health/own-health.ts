import { isDeepStrictEqual } from 'node:util';
import { Listeners } from '@muster/core';
import type { Unsubscribe } from '@muster/core';
import type { ReportedHealth, ServerHealth } from '@muster/core/recovery';

/** The part of a server's health that its check finds out. */
export type MeasuredHealth = Omit<ServerHealth, keyof ReportedHealth>;

/** Collects what the loops of musterd know about the health of this server. */
export class OwnHealth {
  readonly #changed = new Listeners();
  #reported: ReportedHealth = {};
  #measured: MeasuredHealth | null = null;

  /** The figures are those of the last check, not rounded. null: this is no server, or no check has ended. */
  current(): ServerHealth | null {
    return this.#measured && { ...this.#measured, ...this.#reported };
  }

  /** Replaces the given parts, and keeps the others. A part that is `undefined` is removed. */
  report(parts: ReportedHealth): void {
    const merged = { ...this.#reported, ...parts };
    if (JSON.stringify(merged) === JSON.stringify(this.#reported)) return;
    this.#reported = merged;
    this.#changed.call();
  }

  setMeasured(measured: MeasuredHealth): void {
    if (isDeepStrictEqual(measured, this.#measured)) return;
    this.#measured = measured;
    this.#changed.call();
  }

  /** Calls the listener when `current` has changed, which its figures may do at each check. */
  onChange(listener: () => void): Unsubscribe {
    return this.#changed.add(listener);
  }
}
