import { setImmediate } from 'node:timers/promises';

/** After this much work the event loop gets to its timers and sockets. */
const sliceMs = 20;

/**
 * Lets the machines of a process work one after the other, in short slices. Otherwise hundreds of
 * machines that get units at the same time would delay the timers of the process, and with them
 * lease renewals. A slice has many machines, because a busy event loop turns only some hundred times
 * a second, and machines would wait for seconds behind the idle polls of others.
 */
export class Turns {
  readonly #waiting: (() => void)[] = [];
  #isServing = false;

  next(): Promise<void> {
    return new Promise((resolve) => {
      this.#waiting.push(resolve);
      if (!this.#isServing) void this.#serve();
    });
  }

  async #serve(): Promise<void> {
    this.#isServing = true;
    while (this.#waiting.length > 0) {
      await setImmediate();
      const end = performance.now() + sliceMs;
      while (this.#waiting.length > 0 && performance.now() < end) {
        this.#waiting.shift()?.();
        // The next tick comes when the machine has to wait for something other than a promise.
        await new Promise((resolve) => process.nextTick(resolve));
      }
    }
    this.#isServing = false;
  }
}
