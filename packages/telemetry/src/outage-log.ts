import type { Clock } from '@muster/core/runtime/clock';
import type { Log } from '@muster/core/runtime/log';

/** The `code` of the errors that an outage causes. */
type OutageCode = 'store-unavailable' | 'systemd-unavailable';

interface OutageOptions {
  readonly code: OutageCode;
  /** The name of the service at the beginning of a sentence, such as `etcd`. */
  readonly name: string;
  readonly clock: Clock;
  readonly log: Log & { mute(code: OutageCode, isOn: boolean): void };
}

/**
 * An outage counts as over after this long without errors. Until then, calls that began during the
 * outage may still fail.
 */
const steadyMs = 3_000;

/**
 * Logs the start and the end of an outage once. In between, errors with the same cause are hidden,
 * because each component of musterd retries and would log each attempt.
 */
export class OutageLog {
  readonly #options: OutageOptions;
  readonly #closed = new AbortController();
  /** The start of the outage in ms of the monotonic clock; null if there is none. */
  #since: number | null = null;
  #pendingEnd: AbortController | null = null;

  constructor(options: OutageOptions) {
    this.#options = options;
  }

  /** Has to be called when the service does not answer. An outage may cause several calls. */
  began(err: unknown): void {
    const { clock, log, code, name } = this.#options;
    this.#pendingEnd?.abort();
    if (this.#since !== null || this.#closed.signal.aborted) return;
    this.#since = clock.monotonic();
    log.warn({ err }, `${name} does not answer; units are left as they are`);
    log.mute(code, true);
  }

  /** Has to be called when the service answers. */
  ended(): void {
    if (this.#since !== null) void this.#end(this.#since, this.#options.clock.monotonic());
  }

  close(): void {
    this.#closed.abort();
    this.#pendingEnd?.abort();
  }

  async #end(since: number, at: number): Promise<void> {
    const { clock, log, code, name } = this.#options;
    this.#pendingEnd?.abort();
    const pendingEnd = new AbortController();
    this.#pendingEnd = pendingEnd;
    await clock.sleep(steadyMs, pendingEnd.signal);
    if (pendingEnd.signal.aborted) return;
    this.#since = null;
    log.mute(code, false);
    log.info({ seconds: Math.round((at - since) / 1000) }, `${name} answers again`);
  }
}
