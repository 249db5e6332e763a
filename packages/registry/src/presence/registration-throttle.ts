import type { Clock } from '@muster/core/runtime/clock';
import { StoreUnavailableError } from '@muster/core/runtime/errors';

/** A read that takes this much longer than the fastest one shows that etcd is overloaded. */
const lateMs = 500;
/** That limit grows by this share of the time spent waiting, as etcd may stay slow. */
const growth = 0.01;
/** When many machines are absent, the leader waits 10 s by default after each one that returns. */
const maxPauseMs = 8_000;

interface TimedRecord<T> {
  read(): Promise<T>;
  /** The durations of the last and of the fastest `read`, in ms. */
  readonly readMs: { readonly last: number; readonly fastest: number };
}

/**
 * Lets machines register in turn after an outage. etcd refuses renewals while it is a second behind
 * with its writes. If all machines registered and wrote their states at once, they would lose their
 * new leases again and again.
 */
export class RegistrationThrottle {
  readonly #clock: Clock;
  readonly #closing: AbortSignal;
  /** When the wait began. A read that fails does not end it. */
  #since: number | null = null;

  constructor(clock: Clock, closing: AbortSignal) {
    this.#clock = clock;
    this.#closing = closing;
  }

  /** Reads the record again until etcd answers promptly. @param first - the last read's result */
  async wait<T>(record: TimedRecord<T>, first: T): Promise<T> {
    const [clock, closing] = [this.#clock, this.#closing];
    const since = (this.#since ??= clock.monotonic());
    let result = first;
    for (let attempt = 1; ; attempt += 1) {
      const { last, fastest } = record.readMs;
      if (last <= fastest + lateMs + growth * (clock.monotonic() - since)) break;
      // The last digits of the duration differ between machines, and spread their next reads.
      const spread = 0.5 + (last % 10) / 20;
      // The first read may have waited only for an election.
      if (attempt > 1) await clock.sleep(spread * Math.min(maxPauseMs, 6 * last), closing);
      if (closing.aborted) throw new StoreUnavailableError('the registry was closed');
      result = await record.read();
    }
    this.#since = null;
    return result;
  }
}
