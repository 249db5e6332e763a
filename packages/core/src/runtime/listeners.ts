import type { Unsubscribe } from './clock.ts';
import type { Log } from './log.ts';

/** A list of callbacks. */
export class Listeners<T = void> {
  readonly #log: Log | undefined;
  readonly #listeners = new Set<(value: T) => void>();

  /** @param log - gets the error of a listener, and the others are still called. Absent: it is thrown. */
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

  /** A listener that another one adds is called only the next time. */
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
