import type { Clock } from '../runtime/clock.ts';

interface Sleeper {
  readonly at: number;
  /** Sleepers that end at the same time wake in the order in which they began. */
  readonly order: number;
  /** null: its signal has woken it already. */
  wake: (() => void) | null;
}

export interface VirtualClockOptions {
  /** The wall clock at the start, in ms since the epoch. */
  readonly epoch?: number;
  /**
   * How many turns of the event loop the clock waits after it has woken a sleeper. One is enough
   * for code that only awaits promises.
   */
  readonly turns?: number;
}

/** A clock that moves only when a test calls `advance` or `jump`, so that hours pass in no time. */
export class VirtualClock implements Clock {
  /** Tests skip time with `setWallClock`, so the clock is trusted until they replace this. */
  isTrusted = (): boolean => true;
  #now = 0;
  #order = 0;
  #epoch: number;
  readonly #turns: number;
  /** A binary heap: the first one is the next to wake. */
  readonly #sleepers: Sleeper[] = [];

  constructor({ epoch = Date.UTC(2030, 0, 1), turns = 5 }: VirtualClockOptions = {}) {
    this.#epoch = epoch;
    this.#turns = turns;
  }

  now(): number {
    return this.#epoch + Math.floor(this.#now);
  }

  /** Sets the wall clock forward by `ms`, or back if negative. The boot clock does not change. */
  setWallClock(ms: number): void {
    this.#epoch += ms;
  }

  monotonic(): number {
    return this.#now;
  }

  sleep(ms: number, signal: AbortSignal): Promise<void> {
    if (signal.aborted) return Promise.resolve();
    return new Promise((resolve) => {
      const wake = (): void => {
        sleeper.wake = null;
        signal.removeEventListener('abort', wake);
        resolve();
      };
      const sleeper = this.#push(ms, wake);
      signal.addEventListener('abort', wake, { once: true });
    });
  }

  /** Calls back after `ms`. */
  after(ms: number, act: () => void): void {
    this.#push(ms, act);
  }

  /**
   * Moves by `ms` at once, as if the machine was suspended. Sleepers that should have ended in
   * between all wake now, too late.
   */
  async jump(ms: number): Promise<void> {
    this.#now += ms;
    for (let next = this.#sleepers[0]; next !== undefined && next.at <= this.#now;) {
      this.#pop();
      next.wake?.();
      next = this.#sleepers[0];
    }
    await this.#settle();
  }

  /** Moves by `ms`. Wakes each sleeper at its time, and lets the code that it woke run first. */
  async advance(ms: number): Promise<void> {
    const end = this.#now + ms;
    await this.#settle();
    for (;;) {
      const next = this.#sleepers[0];
      if (next === undefined || next.at > end) break;
      this.#pop();
      if (next.wake === null) continue;
      this.#now = Math.max(this.#now, next.at);
      next.wake();
      await this.#settle();
    }
    this.#now = end;
    await this.#settle();
  }

  /** Waits for code that is ready to run: promises, and the `setImmediate` that some fakes use. */
  async #settle(): Promise<void> {
    for (let turn = 0; turn < this.#turns; turn += 1) {
      await new Promise((resolve) => {
        setImmediate(resolve);
      });
    }
  }

  #push(ms: number, wake: () => void): Sleeper {
    const sleeper: Sleeper = { at: this.#now + Math.max(0, ms), order: this.#order++, wake };
    const heap = this.#sleepers;
    let index = heap.length;
    while (index > 0) {
      const parent = (index - 1) >> 1;
      const above = heap[parent];
      if (above === undefined || !isBefore(sleeper, above)) break;
      heap[index] = above;
      index = parent;
    }
    heap[index] = sleeper;
    return sleeper;
  }

  /** Removes the first sleeper from the heap. */
  #pop(): void {
    const heap = this.#sleepers;
    const last = heap.pop();
    if (last === undefined || heap.length === 0) return;
    let index = 0;
    for (;;) {
      const left = heap[2 * index + 1];
      const right = heap[2 * index + 2];
      const isRight = right !== undefined && left !== undefined && isBefore(right, left);
      const first = isRight ? right : left;
      if (first === undefined || !isBefore(first, last)) break;
      heap[index] = first;
      index = 2 * index + (isRight ? 2 : 1);
    }
    heap[index] = last;
  }
}

function isBefore(a: Sleeper, b: Sleeper): boolean {
  return a.at === b.at ? a.order < b.order : a.at < b.at;
}
