import type { Unsubscribe } from './clock.ts';
import type { Log } from './log.ts';

/** A list of callbacks. */
export class Listeners<T = void> {
  readonly #log: Log | undefined;
  readonly #listeners = new Set<(value: T) => void>();

  /** @param log - logs the errors of listeners; without a log, `call` throws the first error */
  constructor(log?: Log) {
    this.#log = log;
  }

  add(listener: (value: T) => void): Unsubscribe {
    // The wrapper makes each registration unique: a function that is added twice and removed once
    // stays registered once.
    const entry = (value: T): void => listener(value);
    this.#listeners.add(entry);
    return () => void this.#listeners.delete(entry);
  }

  get size(): number {
    return this.#listeners.size;
  }

  /** Calls all listeners. A listener that is added during the call is not called until the next. */
  call(value: T): void {
    for (const listener of Array.from(this.#listeners)) {
      try {
        listener(value);
      } catch (err) {
        if (this.#log === undefined) throw err;
        this.#log.error({ err }, 'a listener failed');
      }
    }
  }
}
