import { Mutex } from '@muster/core';

/** Runs writes one at a time. If the latest one has failed, `catchUp` can retry it. */
export class RetryableWriteQueue {
  #failed: (() => Promise<void>) | null = null;
  readonly #mutex = new Mutex();

  run(write: () => Promise<void>): Promise<void> {
    return this.#enqueue(() => write);
  }

  /** Retries the last write if it has failed. */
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
