import { Listeners } from '@muster/core';
import type { Digest, Manifest } from '@muster/core/files';
import type { ProgressCallback } from './tree-fetch.ts';

type Fetch = (digest: Digest, progress: ProgressCallback, signal: AbortSignal) => Promise<Manifest>;

interface Transfer {
  readonly result: Promise<Manifest>;
  readonly stop: AbortController;
  /** Contains one progress listener for each waiting caller. */
  readonly waiting: Listeners;
  progress: Parameters<ProgressCallback> | null;
}

/** Shares one download among all callers who want a tree, and cancels it when none is left. */
export class SharedTransfers {
  readonly #fetch: Fetch;
  readonly #running = new Map<Digest, Transfer>();

  constructor(fetch: Fetch) {
    this.#fetch = fetch;
  }

  join(digest: Digest, progress: ProgressCallback, signal: AbortSignal): Promise<Manifest> {
    return new Promise((resolve, reject) => {
      signal.throwIfAborted();
      const transfer = this.#running.get(digest) ?? this.#begin(digest);
      const report = (): void => void (transfer.progress && progress(...transfer.progress));
      const unsubscribe = transfer.waiting.add(report);
      const leave = (): void => {
        unsubscribe();
        reject(signal.reason);
        if (transfer.waiting.size > 0) return;
        this.#forget(digest, transfer);
        transfer.stop.abort();
      };
      signal.addEventListener('abort', leave, { once: true });
      void transfer.result
        .finally(() => signal.removeEventListener('abort', leave))
        .then(resolve, reject);
      report();
    });
  }

  #begin(digest: Digest): Transfer {
    const stop = new AbortController();
    const report: ProgressCallback = (...progress) => {
      transfer.progress = progress;
      transfer.waiting.call();
    };
    const result = Promise.resolve()
      .then(() => this.#fetch(digest, report, stop.signal))
      .finally(() => this.#forget(digest, transfer));
    const transfer: Transfer = { result, stop, waiting: new Listeners(), progress: null };
    this.#running.set(digest, transfer);
    return transfer;
  }

  #forget(digest: Digest, transfer: Transfer): void {
    if (this.#running.get(digest) === transfer) this.#running.delete(digest);
  }
}
