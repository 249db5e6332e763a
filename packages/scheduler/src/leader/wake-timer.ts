import type { Clock } from '@muster/core/runtime/clock';

/** A resettable timer that starts a pass when a deadline is reached. */
export class WakeTimer {
  readonly #clock: Clock;
  readonly #callback: () => void;
  readonly #stopSignal: AbortSignal;
  #at: number | null = null;
  #cancel = new AbortController();

  /** @param stopSignal - cancels the timer for good */
  constructor(clock: Clock, callback: () => void, stopSignal: AbortSignal) {
    this.#clock = clock;
    this.#callback = callback;
    this.#stopSignal = stopSignal;
    stopSignal.addEventListener('abort', () => this.#cancel.abort(), { once: true });
  }

  /** Replaces the deadline, in boot-clock ms. Null cancels it. */
  set(at: number | null): void {
    if (at === this.#at) return;
    this.#cancel.abort();
    this.#at = at;
    if (at !== null && !this.#stopSignal.aborted) void this.#callAt(at);
  }

  async #callAt(at: number): Promise<void> {
    this.#cancel = new AbortController();
    const { signal } = this.#cancel;
    // Loop, because a sleep may end too early.
    for (let left = at - this.#clock.monotonic(); left > 0 && !signal.aborted;) {
      await this.#clock.sleep(left, signal);
      left = at - this.#clock.monotonic();
    }
    if (signal.aborted) return;
    this.#at = null;
    this.#callback();
  }
}
