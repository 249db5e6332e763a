const maxAheadSeconds = 600;

/**
 * Gives each new file its time. Web servers make an ETag from a file's size and its time in seconds,
 * and a later tree may link any object at any path. So files of one size get different seconds: the
 * second one that arrives in a second is dated one second ahead.
 */
export class MtimeAllocator {
  readonly #lastBySize = new Map<number, number>();

  /** Both times are in seconds. */
  next(size: number, now: number): number {
    const time = Math.max(Math.floor(now), (this.#lastBySize.get(size) ?? 0) + 1);
    // Thousands of files of one size would end up days ahead.
    if (time > now + maxAheadSeconds) return now;
    this.#lastBySize.set(size, time);
    return Math.max(time, now);
  }

  forgetBefore(now: number): void {
    for (const [size, time] of this.#lastBySize) if (time + 1 <= now) this.#lastBySize.delete(size);
  }
}
