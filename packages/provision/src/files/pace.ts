import { linkSignals } from '@muster/core';
import type { Clock } from '@muster/core';

/** A holder has to send `bytes` while it is waited for `ms`. */
export interface Pace {
  readonly bytes: number;
  readonly ms: number;
}

const tickMs = 500;

/**
 * Ends the calls to a holder that is too slow. It counts ticks during which the holder is waited for,
 * so neither the time of this machine's disk nor a pause of this process counts against the holder.
 */
export class PaceWatch {
  /** Aborts when the holder is too slow, with the outer signal, and after `end`. */
  readonly signal: AbortSignal;
  isTooSlow = false;
  totalBytes = 0;
  readonly #pace: Pace;
  readonly #over = new AbortController();
  #isWaiting = false;
  #leftMs: number;
  #bytes = 0;

  constructor(pace: Pace, clock: Clock, outer: AbortSignal) {
    this.#pace = pace;
    this.#leftMs = pace.ms;
    this.signal = linkSignals([outer, this.#over.signal]).signal;
    void this.#tick(clock);
  }

  /** @param extraMs - is allowed beyond the usual time, for an answer whose bytes cannot be counted */
  async answer<T>(call: Promise<T>, extraMs: number): Promise<T> {
    this.#leftMs += extraMs;
    this.#isWaiting = true;
    try {
      return await call;
    } finally {
      this.#isWaiting = false;
      this.#leftMs = this.#pace.ms;
    }
  }

  async *stream(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    this.#isWaiting = true;
    for await (const chunk of chunks) {
      this.#isWaiting = false;
      this.totalBytes += chunk.length;
      this.#bytes += chunk.length;
      if (this.#bytes >= this.#pace.bytes) [this.#bytes, this.#leftMs] = [0, this.#pace.ms];
      yield chunk;
      this.#isWaiting = true;
    }
    this.#isWaiting = false;
  }

  end(): void {
    this.#over.abort();
  }

  async #tick(clock: Clock): Promise<void> {
    // A tick may come just after the time has begun anew, so one more is allowed.
    while (this.#leftMs >= 0) {
      await clock.sleep(tickMs, this.signal);
      if (this.signal.aborted) return;
      if (this.#isWaiting) this.#leftMs -= tickMs;
    }
    this.isTooSlow = true;
    this.end();
  }
}
