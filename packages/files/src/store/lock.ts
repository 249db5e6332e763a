/** A lock for many readers or one writer, which is granted in the order of the requests. */
export class ReadWriteLock {
  #lastWriter: Promise<unknown> = Promise.resolve();
  readonly #readers = new Set<Promise<unknown>>();

  shared<T>(act: () => Promise<T>): Promise<T> {
    const result = this.#lastWriter.then(act);
    const leave = (): void => void this.#readers.delete(result);
    this.#readers.add(result);
    result.then(leave, leave);
    return result;
  }

  exclusive<T>(act: () => Promise<T>): Promise<T> {
    const result = Promise.allSettled([this.#lastWriter, ...this.#readers]).then(act);
    this.#lastWriter = result.catch(() => undefined);
    return result;
  }
}
