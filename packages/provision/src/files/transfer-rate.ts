import { linkSignals } from '@muster/core';
import type { Clock } from '@muster/core';

/** A source machine has to send at least `bytes` for each `ms` that is spent waiting for it. */
export interface MinTransferRate {
  readonly bytes: number;
  readonly ms: number;
}

const tickMs = 500;

/**
 * Aborts a download whose source is too slow. It counts only timer ticks spent waiting for the
 * source, so neither a slow local disk nor a pause of this process is blamed on the source.
 */
export class TransferRateMonitor {
  /** Aborts when the source is too slow, when the outer signal aborts, or after `end`. */
  readonly signal: AbortSignal;
  isTooSlow = false;
  totalBytes = 0;
  readonly #pace: MinTransferRate;
  readonly #over = new AbortController();
  #isWaiting = false;
  #leftMs: number;
  #bytes = 0;

  constructor(pace: MinTransferRate, clock: Clock, outer: AbortSignal) {
    this.#pace = pace;
    this.#leftMs = pace.ms;
    this.signal = linkSignals([outer, this.#over.signal]).signal;
    void this.#tick(clock);
  }

  /** Awaits a response whose bytes cannot be counted, and extends its timeout by `extraMs`. */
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
    // `>=` allows one extra tick, because a tick may come right after the timeout was reset.
    while (this.#leftMs >= 0) {
      await clock.sleep(tickMs, this.signal);
      if (this.signal.aborted) return;
      if (this.#isWaiting) this.#leftMs -= tickMs;
    }
    this.isTooSlow = true;
    this.end();
  }
}
