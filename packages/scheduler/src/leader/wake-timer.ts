import type { Clock } from '@muster/core';

/** Starts a pass at a time at which no event would. */
export class WakeTimer {
  readonly #clock: Clock;
  readonly #callback: () => void;
  readonly #stopSignal: AbortSignal;
  #at: number | null = null;
  #cancel = new AbortController();

  /** @param stopSignal - no call is made after it has aborted */
  constructor(clock: Clock, callback: () => void, stopSignal: AbortSignal) {
    this.#clock = clock;
    this.#callback = callback;
    this.#stopSignal = stopSignal;
    stopSignal.addEventListener('abort', () => this.#cancel.abort(), { once: true });
  }

  /** @param at - boot-clock ms; replaces the time that was set before. null: never */
  set(at: number | null): void {
    if (at === this.#at) return;
    this.#cancel.abort();
    this.#at = at;
    if (at !== null && !this.#stopSignal.aborted) void this.#callAt(at);
  }

  async #callAt(at: number): Promise<void> {
    this.#cancel = new AbortController();
    const { signal } = this.#cancel;
    // A sleep may end too early.
    for (let left = at - this.#clock.monotonic(); left > 0 && !signal.aborted;) {
      await this.#clock.sleep(left, signal);
      left = at - this.#clock.monotonic();
    }
    if (signal.aborted) return;
    this.#at = null;
    this.#callback();
  }
}

/** null stands for never. */
export function earliest(times: readonly (number | null)[]): number | null {
  const set = times.filter((time) => time !== null);
  return set.length === 0 ? null : Math.min(...set);
}
