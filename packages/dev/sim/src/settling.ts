import { changeDifferences, isAnyRestless } from './changes/settled-changes.ts';
import type { Difference } from './checks/can-take.ts';
import type { LastRequests } from './checks/last-requests.ts';
import { differences } from './checks/settled.ts';
import type { SettledWrites } from './checks/settled.ts';
import { undrained } from './checks/settled-moves.ts';
import type { Scene } from './scene.ts';

/** The cluster has to settle within this time after the last fault. */
const settleWithinMs = 120_000;
/** The same if a watch lost events: the registry reads all records again every 5 minutes. */
const settleAfterLossMs = 420_000;
/**
 * Time before the first check: leases of dead processes end, and unanswered writes are repeated.
 */
const firstCheckMs = 40_000;
/** A request that a fault has delayed is carried out or refused within this time. */
const lateRequestMs = 15_000;
/** A settled cluster must not write anything for this time. */
const quietMs = 45_000;

interface SettlingOptions {
  readonly writes: SettledWrites;
  readonly requests: LastRequests;
  /** Lets virtual time pass, until there is a violation. */
  readonly advance: (ms: number) => Promise<void>;
}

/** The end of a round, after all faults are reverted. */
export class Settling {
  readonly #scene: Scene;
  readonly #options: SettlingOptions;

  constructor(scene: Scene, options: SettlingOptions) {
    this.#scene = scene;
    this.#options = options;
  }

  /** Waits until the cluster has settled, and checks that it writes nothing. */
  async settle(): Promise<void> {
    const { network, world, checker } = this.#scene;
    const within = network.lostEvents > 0 ? settleAfterLossMs : settleWithinMs;
    network.lostEvents = 0;
    if (world.moves.isAnyDraining) {
      const left = (): Promise<Difference[]> => Promise.resolve(undrained(this.#scene));
      if (!(await this.#until(within, left))) return;
    } else await this.#options.advance(lateRequestMs);
    await this.#uncordonAll(within);
    if (!(await this.#until(within, () => this.#differences()))) return;
    if (isAnyRestless(this.#scene)) return;
    this.#options.writes.begin();
    await this.#options.advance(quietMs);
    const written = this.#options.writes.difference(quietMs);
    if (written === null || checker.violations.length > 0) return;
    checker.report(written.invariant, written.about, written.seen);
  }

  /** Waits until there are no differences. @returns false: some are left, and were reported */
  async #until(within: number, differencesNow: () => Promise<Difference[]>): Promise<boolean> {
    const { clock, checker } = this.#scene;
    const until = clock.monotonic() + within;
    await this.#options.advance(firstCheckMs);
    let found = await differencesNow();
    while (found.length > 0 && clock.monotonic() < until && checker.violations.length === 0) {
      await this.#options.advance(2_000);
      found = await differencesNow();
      // A unit that fails on its new machine is then tried on others.
      if (found.length === 0) {
        await this.#options.advance(firstCheckMs);
        found = await differencesNow();
      }
    }
    const [first] = found;
    if (first === undefined) return true;
    const seen = `${first.seen}, ${within / 1000} s after the last fault (${found.length} differences)`;
    checker.report(first.invariant, first.about, seen);
    return false;
  }

  /** Lets all machines take new units again. A request can fail while a leader is missing. */
  async #uncordonAll(within: number): Promise<void> {
    const { world, machines, clock } = this.#scene;
    const about = { unit: '', desiredState: 'inactive', version: 0, via: 0 } as const;
    const until = clock.monotonic() + within;
    while (world.moves.closed.size > 0 && clock.monotonic() < until) {
      machines.forEach(({ id }, machine) => {
        if (!world.moves.closed.has(id)) return;
        this.#scene.request({ type: 'uncordon', at: clock.monotonic(), machine, ...about });
      });
      await this.#options.advance(2_000);
    }
  }

  async #differences(): Promise<Difference[]> {
    const { checker } = this.#scene;
    return [
      ...(await differences(this.#scene)),
      ...changeDifferences(this.#scene),
      ...this.#options.requests.differences(checker),
    ];
  }
}
