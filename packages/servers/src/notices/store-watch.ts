import type { Clock } from '@muster/core';
import type { StoreState } from '@muster/core/recovery';

/** A machine that is registered gets an answer at least every 2 s. */
export const worksForMs = 5000;
/** An election, a restart of etcd or a defragmentation is over before this. */
const hiccupMs = 15_000;
/** After this time without its store, a server asks whether the cluster was restored meanwhile. */
export const longOutageMs = 60_000;
/** After a longer gap between two ticks, the process was stopped or the machine suspended. */
const longestGapMs = 10_000;

/** Times the answers of the trusted store. `tick` has to be called every few seconds. */
export class StoreWatch {
  readonly #clock: Clock;
  #answeredAt: number;
  /** Only the silence that this process has witnessed makes the store count as lost. */
  #awakeSince: number;
  #tickedAt: number;
  #hasAnswered = false;
  #isAbsenceLong = true;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#answeredAt = this.#awakeSince = this.#tickedAt = clock.monotonic();
  }

  answered(): void {
    this.#isAbsenceLong = this.mustAsk();
    this.#answeredAt = this.#clock.monotonic();
    this.#hasAnswered = true;
  }

  tick(): void {
    const now = this.#clock.monotonic();
    if (now - this.#tickedAt > longestGapMs) this.#awakeSince = now;
    this.#tickedAt = now;
  }

  state(): StoreState {
    this.tick();
    const now = this.#clock.monotonic();
    if (this.#hasAnswered && now - this.#answeredAt < worksForMs) return 'works';
    return now - Math.max(this.#answeredAt, this.#awakeSince) < hiccupMs ? 'unsure' : 'lost';
  }

  /** True at first and after a long outage, until `asked` is called while the store answers. */
  mustAsk(): boolean {
    return this.#isAbsenceLong || this.#clock.monotonic() - this.#answeredAt >= longOutageMs;
  }

  asked(): void {
    this.#isAbsenceLong = false;
  }
}
