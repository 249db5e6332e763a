const maxAheadSeconds = 600;

/**
 * Picks the mtime of each new file. Web servers build an ETag from a file's size and its mtime in
 * seconds, and a later bundle may link any object at any path. So files of one size get different
 * seconds: the second one that arrives in a second is dated one second ahead.
 */
export class MtimeAllocator {
  readonly #lastBySize = new Map<number, number>();

  /** Returns the mtime for a new file of this size. `now` and the result are in seconds. */
  next(size: number, now: number): number {
    const time = Math.max(Math.floor(now), (this.#lastBySize.get(size) ?? 0) + 1);
    // Without this limit, thousands of files of one size would be dated days ahead.
    if (time > now + maxAheadSeconds) return now;
    this.#lastBySize.set(size, time);
    return Math.max(time, now);
  }

  forgetBefore(now: number): void {
    for (const [size, time] of this.#lastBySize) if (time + 1 <= now) this.#lastBySize.delete(size);
  }
}
