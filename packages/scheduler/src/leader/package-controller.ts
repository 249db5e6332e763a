import type { CommitResult } from '@muster/core/interfaces/leadership';
import { osUpdatesRequester } from '@muster/core/model/package-updates';
import type { PackageUpdates } from '@muster/core/model/package-updates';
import type { Model } from '../model/model.ts';
import { nextPackageStep } from '../os-packages/next-step.ts';
import type { PackageStep } from '../os-packages/next-step.ts';
import type { RecordStep } from '../os-packages/undo-steps.ts';
import type { ErrorCounter } from './error-counter.ts';
import { waitUntilVisible } from './read-your-writes.ts';
import { rebootTaskWrite } from './reboot-coordinator.ts';
import type { TermContext } from './scheduler-options.ts';
import { earliestDeadline } from '../placement/up-timer.ts';

/** Carries out the steps of package rollouts, for one term of a leader. */
export class PackageController {
  readonly #context: TermContext;
  readonly #errors: ErrorCounter;
  /** Since when each condition of `hasLasted` has held, in boot-clock ms. */
  #since: ReadonlyMap<string, number> = new Map();

  constructor(context: TermContext, errors: ErrorCounter) {
    this.#errors = errors;
    this.#context = context;
  }

  /**
   * Writes at most one step for each group. It has to run before the plan, which takes a failed unit
   * off the canary. Returns when to call again, in boot-clock ms, or null for no deadline.
   */
  async advance(model: () => Model): Promise<number | null> {
    const { view, clock, log } = this.#context;
    const since = new Map<string, number>();
    const deadlines: number[] = [];
    const hasLasted = (condition: string, ms: number): boolean => {
      const first = this.#since.get(condition) ?? clock.monotonic();
      since.set(condition, first);
      deadlines.push(first + ms);
      return clock.monotonic() >= first + ms;
    };
    for (const group of Array.from(view.snapshot().packageUpdates.keys())) {
      const [snapshot, at] = [view.snapshot(), clock.now()];
      const updates = snapshot.packageUpdates.get(group);
      if (updates === undefined) continue;
      const errorCounts = (of: Model) => this.#errors.follow(of);
      const step = nextPackageStep({ snapshot, model, at, hasLasted, errorCounts }, updates);
      if (step.type === 'wait') {
        if (step.until !== undefined) deadlines.push(clock.monotonic() + step.until - at);
        continue;
      }
      // A full etcd must not keep the leader from its other work.
      await this.#write(updates, step).catch((err: unknown) =>
        log.warn({ err, group }, 'cannot continue the package update now'),
      );
    }
    this.#since = since;
    return earliestDeadline(deadlines);
  }

  /** Writes a step, and waits until the snapshot shows it. After a conflict, the next pass decides again. */
  async #write(
    before: PackageUpdates,
    step: Exclude<PackageStep, { type: 'wait' }>,
  ): Promise<void> {
    const { view, leadership, log } = this.#context;
    const { group } = before;
    const revisionOf = (): number | undefined => {
      const { moves, packageUpdates } = view.snapshot();
      return (step.type === 'moves' ? moves : packageUpdates.get(group))?.modRevision;
    };
    const revision = revisionOf();
    const result =
      step.type === 'moves'
        ? await leadership.writeMoves(
            [...(view.snapshot().moves?.moves ?? []), ...step.moves],
            revision ?? 0,
          )
        : await this.#writeRecord(step);
    if (result !== 'committed') return;
    if (step.type === 'record' && step.drains !== undefined) {
      const why = step.next.canary?.failure?.why;
      log.warn({ group, machine: step.drains, why }, 'the package update has stopped');
    }
    await waitUntilVisible(this.#context, () => revisionOf() !== revision);
  }

  #writeRecord({ next: packages, drains: id, reboots }: RecordStep): Promise<CommitResult> {
    const { view, leadership, clock } = this.#context;
    const snapshot = view.snapshot();
    if (reboots !== undefined) {
      const step = { next: reboots.task, packages };
      return leadership.writeTask(rebootTaskWrite(snapshot, reboots.id, packages.group, step));
    }
    if (id === undefined) return leadership.writePackageUpdates(packages);
    const at = clock.now();
    const units = [...snapshot.assignments.values()].filter((each) => each.has(id)).length;
    const origin = { by: osUpdatesRequester, at };
    const drain = { type: 'drain', state: 'draining', origin, since: at, units } as const;
    const stored = snapshot.maintenance.get(id)?.task;
    // The only machine of a cluster has to go on taking units.
    const hasOthers = snapshot.machines.keys().some((each) => each !== id);
    const next = stored?.type === 'drain' ? stored : hasOthers ? drain : null;
    return leadership.writeTask(rebootTaskWrite(snapshot, id, packages.group, { next, packages }));
  }
}
