import type { Revision } from '@muster/core/model/unit';
import type { Clock } from '@muster/core/runtime/clock';
import type { KeyEvent, Store, Watch, WatchRange } from '../store/store.ts';

interface WatchedEvents {
  readonly events: readonly KeyEvent[];
  /** The events are complete up to this revision. */
  readonly revision: Revision;
}

interface WatchReaderOptions {
  readonly store: Store;
  readonly range: WatchRange;
  readonly clock: Clock;
  /** Called with the store's revision when the watch is open. */
  readonly opened: (revision: Revision) => void;
}

/** When this many events wait for the reader, the watch is paused. */
const maxWaiting = 2000;
/**
 * If the reader stalls for this long, its watch is closed, so that etcd does not have to buffer
 * events for it.
 */
const maxStallMs = 10_000;

/**
 * A watch of one range that is read at the reader's own pace. If the reader stalls for too long,
 * the watch is closed. The reader then gets the events that have arrived, and after them null.
 */
export class WatchReader {
  readonly #watch: Watch;
  readonly #clock: Clock;
  readonly #closing = new AbortController();
  readonly #waiting: WatchedEvents[] = [];
  #size = 0;
  /** Aborts when the reader has caught up. Null if the watch is not paused. */
  #pause: AbortController | null = null;
  #isStalled = false;
  #failure: Error | null = null;
  #wake: () => void = () => undefined;

  constructor({ store, range, clock, opened }: WatchReaderOptions) {
    this.#clock = clock;
    this.#watch = store.watch([range], {
      opened,
      events: (_, events, revision) => this.#enqueue({ events, revision }),
      failed: (error) => this.fail(error),
    });
  }

  /** Makes `next` throw this error after the events that have already arrived. */
  fail(error: Error): void {
    this.#failure ??= error;
    this.#wake();
  }

  close(): void {
    this.#closing.abort();
    this.#pause?.abort();
    this.#watch.close();
    this.#wake();
  }

  /**
   * @returns null after `close`, or if the watch was closed because the reader stalled
   * @throws the error that the watch failed with
   */
  async next(): Promise<WatchedEvents | null> {
    for (;;) {
      if (this.#closing.signal.aborted) return null;
      const first = this.#waiting.shift();
      if (first !== undefined) return this.#deliver(first);
      if (this.#isStalled) return null;
      if (this.#failure !== null) throw this.#failure;
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
  }

  #deliver(first: WatchedEvents): WatchedEvents {
    this.#size -= first.events.length;
    if (this.#pause !== null && this.#waiting.length === 0) {
      this.#pause.abort();
      this.#pause = null;
      if (!this.#isStalled) this.#watch.resume();
    }
    return first;
  }

  #enqueue(batch: WatchedEvents): void {
    this.#waiting.push(batch);
    this.#size += batch.events.length;
    if (this.#pause === null && this.#size >= maxWaiting) {
      this.#pause = new AbortController();
      this.#watch.pause();
      void this.#closeIfStalled(this.#pause.signal);
    }
    this.#wake();
  }

  async #closeIfStalled(isRead: AbortSignal): Promise<void> {
    await this.#clock.sleep(maxStallMs, isRead);
    if (isRead.aborted) return;
    this.#isStalled = true;
    this.#watch.close();
  }
}
