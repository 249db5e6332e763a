import { Mutex } from '@muster/core';

/** Runs writes one after the other, and keeps the last one for another attempt if it has failed. */
export class LastWrite {
  #failed: (() => Promise<void>) | null = null;
  readonly #mutex = new Mutex();

  run(write: () => Promise<void>): Promise<void> {
    return this.#enqueue(() => write);
  }

  /** Repeats the last write if it has failed. */
  catchUp(): Promise<void> {
    return this.#enqueue(() => this.#failed);
  }

  #enqueue(next: () => (() => Promise<void>) | null): Promise<void> {
    return this.#mutex.run(async () => {
      this.#failed = next();
      await this.#failed?.();
      this.#failed = null;
    });
  }
}
