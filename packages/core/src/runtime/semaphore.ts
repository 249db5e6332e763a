import type { Clock } from './clock.ts';

/** One slot of a `Semaphore`. `release` frees it, and may be called more than once. */
export interface Permit {
  release(): void;
}

export interface SemaphoreOptions {
  /** The number of permits that can be held at the same time. */
  readonly maxPermits: number;
  /** A permit that is held longer than this is released. Without it, permits never expire. */
  readonly expiry?: { readonly ms: number; readonly clock: Clock };
}

/** A FIFO semaphore: it limits the number of parallel calls or jobs. The others wait in order. */
export class Semaphore {
  readonly #options: SemaphoreOptions;
  /** The held permits, oldest first, with the boot-clock ms at which they were granted. */
  readonly #held = new Map<Permit, number>();
  readonly #waiting: ((permit: Permit) => void)[] = [];
  readonly #closing = new AbortController();
  #isTiming = false;

  constructor(options: SemaphoreOptions) {
    this.#options = options;
  }

  async acquire(): Promise<Permit> {
    if (this.#held.size < this.#options.maxPermits) return this.#grant();
    const granted = new Promise<Permit>((resolve) => this.#waiting.push(resolve));
    void this.#expire();
    return granted;
  }

  /** Frees all permits that are held now. Waiting callers then get theirs, up to the limit. */
  releaseAll(): void {
    for (const permit of Array.from(this.#held.keys())) permit.release();
  }

  /** Runs `act` while holding a permit. */
  async run<T>(act: () => Promise<T>): Promise<T> {
    const permit = await this.acquire();
    try {
      return await act();
    } finally {
      permit.release();
    }
  }

  /** Stops the timer. Permits can still be granted and freed. */
  close(): void {
    this.#closing.abort();
  }

  #grant(): Permit {
    const permit: Permit = { release: () => this.#release(permit) };
    this.#held.set(permit, this.#options.expiry?.clock.monotonic() ?? 0);
    return permit;
  }

  #release(permit: Permit): void {
    if (!this.#held.delete(permit)) return;
    const next = this.#waiting.shift();
    if (next !== undefined) next(this.#grant());
  }

  /** Frees expired permits. It runs only while a caller waits. */
  async #expire(): Promise<void> {
    const { expiry } = this.#options;
    if (expiry === undefined || this.#isTiming) return;
    this.#isTiming = true;
    while (this.#waiting.length > 0 && !this.#closing.signal.aborted) {
      const [oldest] = this.#held;
      if (oldest === undefined) break;
      const [permit, since] = oldest;
      const leftMs = since + expiry.ms - expiry.clock.monotonic();
      if (leftMs <= 0) permit.release();
      else await expiry.clock.sleep(leftMs, this.#closing.signal);
    }
    this.#isTiming = false;
  }
}
