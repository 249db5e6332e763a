import { isDeepStrictEqual } from 'node:util';
import { Listeners } from '@muster/core';
import type { Unsubscribe } from '@muster/core';
import type { ExtraServerHealth, ServerHealth } from '@muster/core/recovery';

/** The fields of a server's health that its periodic health check measures. */
export type MeasuredHealth = Omit<ServerHealth, keyof ExtraServerHealth>;

/** Collects what the loops of musterd know about the health of this server. */
export class LocalServerHealth {
  readonly #changed = new Listeners();
  #reported: ExtraServerHealth = {};
  #measured: MeasuredHealth | null = null;

  /** Returns the latest health, unrounded. Null on a worker, and before the first health check. */
  current(): ServerHealth | null {
    return this.#measured && { ...this.#measured, ...this.#reported };
  }

  /** Merges these fields into the health. A field that is `undefined` is removed. */
  report(parts: ExtraServerHealth): void {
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

  /** Calls the listener when `current()` changes, which may happen at every health check. */
  onChange(listener: () => void): Unsubscribe {
    return this.#changed.add(listener);
  }
}
