import type { Clock, StoreConnectivity } from '@muster/core';

/** After a longer gap between two checks, the process was stopped or the machine suspended. */
const longestGapMs = 10_000;

/**
 * Measures how long etcd has not answered. `ms` has to be called every few seconds. After a longer
 * gap the outage is timed from zero again, because etcd may have been reachable meanwhile.
 */
export class OutageTimer {
  readonly #connectivity: StoreConnectivity;
  readonly #clock: Clock;
  #since: number;
  #checkedAt: number;

  constructor(contact: StoreConnectivity, clock: Clock) {
    this.#connectivity = contact;
    this.#clock = clock;
    this.#since = clock.monotonic();
    this.#checkedAt = this.#since;
  }

  /** Returns how long etcd has been silent, in ms, not counting time before this timer existed. */
  ms(): number {
    const now = this.#clock.monotonic();
    if (now - this.#checkedAt > longestGapMs) this.#since = now;
    this.#checkedAt = now;
    return now - Math.max(this.#since, this.#connectivity.answeredAt() ?? this.#since);
  }
}
