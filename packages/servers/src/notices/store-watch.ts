import type { EtcdAvailability } from '@muster/core/recovery/notice';
import type { Clock } from '@muster/core/runtime/clock';

/** How long etcd counts as working after its last response. Responses normally come every 2 s. */
export const etcdLivenessWindowMs = 5000;
/** Only a longer silence makes the store count as lost. Elections and maintenance are shorter. */
const lostAfterMs = 15_000;
/** After an outage of this length, a server checks whether the cluster was restored meanwhile. */
export const longOutageMs = 60_000;
/** After a longer gap between two ticks, the process was stopped or the machine suspended. */
const longestGapMs = 10_000;

/** Tracks when the trusted store last responded. `tick` has to be called every few seconds. */
export class StoreLivenessTracker {
  readonly #clock: Clock;
  #answeredAt: number;
  /** When this process started or resumed. Silence before that does not count as an outage. */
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

  state(): EtcdAvailability {
    this.tick();
    const now = this.#clock.monotonic();
    if (this.#hasAnswered && now - this.#answeredAt < etcdLivenessWindowMs) return 'works';
    return now - Math.max(this.#answeredAt, this.#awakeSince) < lostAfterMs ? 'unsure' : 'lost';
  }

  /**
   * Whether this server has to ask other machines if the cluster was restored. That holds after a
   * start or a long outage, until `asked` is called while the store responds.
   */
  mustAsk(): boolean {
    return this.#isAbsenceLong || this.#clock.monotonic() - this.#answeredAt >= longOutageMs;
  }

  asked(): void {
    this.#isAbsenceLong = false;
  }
}
