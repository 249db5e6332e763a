import type { StoreConnectivity } from '@muster/core/interfaces/leadership';
import type { Clock } from '@muster/core/runtime/clock';
import type { VirtualClock } from '@muster/core/testing/virtual-clock';

export const minuteMs = 60_000;
export const hourMs = 60 * minuteMs;
export const dayMs = 24 * hourMs;

/**
 * The clock of the leader's scheduler and of the loops that look after bundles. It follows the
 * clock of the simulation, and can skip ahead. Leases, agents and the network do not notice that,
 * so a day costs no more than one pass of each loop.
 */
export class SkippingClock implements Clock {
  readonly #base: VirtualClock;
  /** When each skip was made, on the clock of the simulation, and how long it was. */
  readonly #skips: { readonly at: number; readonly ms: number }[] = [];
  readonly #sleepers = new Set<{ readonly until: number; readonly wake: () => void }>();
  #skippedMs = 0;

  constructor(base: VirtualClock) {
    this.#base = base;
  }

  now(): number {
    return this.#base.now();
  }

  monotonic(): number {
    return this.#base.monotonic() + this.#skippedMs;
  }

  sleep(ms: number, signal: AbortSignal): Promise<void> {
    if (signal.aborted) return Promise.resolve();
    return new Promise((resolve) => {
      const wake = (): void => {
        if (!this.#sleepers.delete(sleeper)) return;
        signal.removeEventListener('abort', wake);
        resolve();
      };
      const sleeper = { until: this.monotonic() + ms, wake };
      this.#sleepers.add(sleeper);
      signal.addEventListener('abort', wake, { once: true });
      this.#wakeInTime(sleeper);
    });
  }

  skip(ms: number): void {
    this.#skips.push({ at: this.#base.monotonic(), ms });
    this.#skippedMs += ms;
    this.#base.setWallClock(ms);
    for (const sleeper of this.#sleepers) this.#wakeInTime(sleeper);
  }

  /** Returns the same connectivity with its times on this clock. */
  timesOf(contact: StoreConnectivity): StoreConnectivity {
    const convert = (time: number | null): number | null =>
      time === null
        ? null
        : this.#skips.reduce((sum, { at, ms }) => sum + (at < time ? ms : 0), time);
    return {
      unbrokenSince: () => convert(contact.unbrokenSince()),
      answeredAt: () => convert(contact.answeredAt()),
    };
  }

  #wakeInTime({ until, wake }: { readonly until: number; readonly wake: () => void }): void {
    this.#base.after(until - this.monotonic(), wake);
  }
}
