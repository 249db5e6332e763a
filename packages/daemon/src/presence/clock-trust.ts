import { join } from 'node:path';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { ClockSkew } from '@muster/core/model/machine';
import { nowForExpiry } from '@muster/core/runtime/clock';
import type { Clock } from '@muster/core/runtime/clock';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { writeFileAtomically } from '@muster/host/state-files/atomic-file';

/** A smaller change of the wall clock is no step. */
export const toleranceMs = 30_000;
/** A clock without NTP drifts by minutes, and that must not suspend all cleanup for good. */
const harmlessSkewMs = 600_000;
const distrustMs = 3_600_000;
/** The other machines have compared their clocks with that of a new leader after this time. */
const comparedWithinMs = 90_000;

type Machines = ClusterSnapshot['machines'];

const isHarmful = (skew: ClockSkew | undefined): boolean => (skew?.ms ?? 0) > harmlessSkewMs;

/**
 * The clock of musterd, which also says whether its wall clock may be trusted. It may not for an hour
 * after it was set, and while it differs from the leader's. The leader's may not while most other
 * machines disagree with it, or have not had the time to say so.
 */
export class WatchedClock implements Clock {
  /** `watchClockSkew` keeps this up to date. */
  skew: ClockSkew | undefined;
  readonly #base: Clock;
  #bootTime: number;
  #setAt = -Infinity;
  #term: { readonly id: string; readonly since: number; machines(): Machines } | null = null;

  constructor(base: Clock) {
    this.#base = base;
    this.#bootTime = base.now() - base.monotonic();
  }

  readonly now = (): number => this.#base.now();
  readonly monotonic = (): number => this.#base.monotonic();
  readonly sleep: Clock['sleep'] = (ms, signal) => this.#base.sleep(ms, signal);
  readonly untilPollMs = (ms: number): number => this.#base.untilPollMs?.(ms) ?? ms;

  /** Each call looks for a step itself, because a caller may be the first to see the new time. */
  readonly isTrusted = (): boolean => {
    const monotonic = this.monotonic();
    const bootTime = this.now() - monotonic;
    if (Math.abs(bootTime - this.#bootTime) > toleranceMs) this.#setAt = monotonic;
    this.#bootTime = bootTime;
    if (monotonic - this.#setAt < distrustMs) return false;
    if (this.#term === null) return !isHarmful(this.skew);

    const { id, since } = this.#term;
    const others = [...this.#term.machines().values()].filter((machine) => machine.id !== id);
    if (others.length > 0 && monotonic - since < comparedWithinMs) return false;
    const disagreeing = others.filter(
      ({ clockSkew: skew }) => skew?.leader === id && isHarmful(skew),
    );
    return disagreeing.length <= others.length / 2;
  };

  /** Lets the other machines judge the clock of the machine `id`, for one term as the leader. */
  whileLeading(id: string, machines: () => Machines): Disposable {
    const term = { id, machines, since: this.monotonic() };
    this.#term = term;
    return {
      [Symbol.dispose]: () => {
        if (this.#term === term) this.#term = null;
      },
    };
  }
}

/**
 * Returns a function that gives scripts the same answer, in the file `trusted-boot-time`. That has the
 * time of the boot in seconds since the epoch, or 0 while the clock is not trusted. A script compares
 * it with its own result, and so also sees a step that musterd has not noticed yet.
 */
export function bootTimeWriter(runtime: string, { clock, log }: ClockAndLog): () => Promise<void> {
  let written = -Infinity;
  return async () => {
    const seconds = Math.max(0, Math.round((nowForExpiry(clock) - clock.monotonic()) / 1000));
    if (Math.abs(seconds - written) < 5) return;
    try {
      await writeFileAtomically(join(runtime, 'trusted-boot-time'), `${seconds}\n`, 0o644);
      written = seconds;
    } catch (err) {
      log.debug({ err }, 'cannot tell scripts whether the clock is trusted');
    }
  };
}
