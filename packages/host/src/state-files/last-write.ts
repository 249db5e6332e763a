/** Runs writes one after the other, and keeps the last one for another attempt if it has failed. */
export class LastWrite {
  #failed: (() => Promise<void>) | null = null;
  #queue: Promise<unknown> = Promise.resolve();

  run(write: () => Promise<void>): Promise<void> {
    return this.#enqueue(() => write);
  }

  /** Repeats the last write if it has failed. */
  catchUp(): Promise<void> {
    return this.#enqueue(() => this.#failed);
  }

  #enqueue(next: () => (() => Promise<void>) | null): Promise<void> {
    const attempt = async (): Promise<void> => {
      this.#failed = next();
      await this.#failed?.();
      this.#failed = null;
    };
    const turn = this.#queue.then(attempt);
    // The caller gets the error. The next write has to be independent of it.
    this.#queue = turn.catch(() => undefined);
    return turn;
  }
}
