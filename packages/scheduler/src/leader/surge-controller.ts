import type { UnitWrite } from '@muster/core/interfaces/unit-registry';
import { withoutSurgePrefix } from '@muster/core/unit-file/surge-name';
import type { Model } from '../model/model.ts';
import type { FailedMachineTimes } from '../placement/plan.ts';
import { CopyUptimeTimer, earliestDeadline } from '../placement/up-timer.ts';
import type { UpSinceTimes } from '../placement/up-timer.ts';
import { planSurgeCopies } from '../surge/plan-surge-copies.ts';
import { waitUntilVisible } from './read-your-writes.ts';
import type { TermContext } from './scheduler-options.ts';
import { budgetGroupOf, isGuardOutdated, stopGuard } from './stop-guards.ts';

/** Creates and destroys the surge copies of blue-green updates, for one term of a leader. */
export class SurgeController {
  readonly #context: TermContext;
  #arrivals: UpSinceTimes = new Map();

  constructor(context: TermContext) {
    this.#context = context;
  }

  /** `wakeAt` is when to decide again even if nothing changes, in boot-clock ms, or null. */
  decide(model: Model, surges: Iterable<string>, failed: FailedMachineTimes) {
    const { clock } = this.#context;
    const timer = new CopyUptimeTimer({ now: clock.monotonic(), arrivals: this.#arrivals });
    const origin = { by: 'muster', at: clock.now() };
    const writes = planSurgeCopies({ model, surges, failed, timer, origin }).map((write) => {
      if (write.set !== null) return write;
      const units = [write.name, ...budgetGroupOf(model, withoutSurgePrefix(write.name))];
      return {
        ...write,
        guard: stopGuard(model.snapshot, units, ({ unit }) => unit === write.name),
      };
    });
    this.#arrivals = timer.arrivals;
    return { writes, wakeAt: earliestDeadline(timer.deadlines) };
  }

  /** Waits until the snapshot has the writes. The next pass repeats those that have failed. */
  async write(writes: readonly UnitWrite[]): Promise<void> {
    const { view, leadership, log } = this.#context;
    const isSeen = (): boolean =>
      writes.every(
        ({ name, expect, guard }) =>
          (view.snapshot().units.get(name)?.modRevision ?? 0) !== expect ||
          isGuardOutdated(view.snapshot(), guard),
      );
    try {
      await leadership.writeSurgeCopies(writes);
      await waitUntilVisible(this.#context, isSeen);
    } catch (err) {
      // A full etcd must not keep the leader from its other work.
      log.warn({ err }, 'cannot create or destroy temporary instances now');
    }
  }
}
