/**
 * Clean-up functions for started parts, called in reverse order. `endAll` may be called while other
 * parts are still being started.
 */
export class Endings {
  readonly #ends: (() => Promise<void> | void)[] = [];
  #isOver = false;

  /**
   * Registers the clean-up of a part that was started.
   * @throws if `endAll` was called before; the part is then cleaned up at once
   */
  async add(end: () => Promise<void> | void): Promise<void> {
    if (!this.#isOver) {
      this.#ends.push(end);
      return;
    }
    await end();
    throw new Error('it was ended while it was begun');
  }

  /** Cleans up all parts. Calling it again has no effect. */
  async endAll(): Promise<void> {
    this.#isOver = true;
    for (const end of this.#ends.splice(0).toReversed()) await end();
  }
}
