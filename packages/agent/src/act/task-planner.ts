import { isRunningOrChanging } from '../decide/predicates.ts';
import type { planUnitTask } from '../decide/plan.ts';
import type { MachineFacts, UnitInput, UnitTask } from '../decide/unit-task.ts';
import type { Applier } from './applier.ts';
import type { UnitFileComparer } from './file-comparison.ts';

/**
 * Finds the tasks of a pass. An active unit that needed no task is not planned again until its
 * input changes. Units that are down are always planned, because they depend on other units.
 */
export class TaskPlanner {
  readonly #applier: Pick<Applier, 'isDelayed'>;
  readonly #comparison: Pick<UnitFileComparer, 'compare'>;
  /** The inputs of active units that needed no task, each with the planner that decided so. */
  readonly #steady = new WeakMap<UnitInput, typeof planUnitTask>();

  constructor(applier: Pick<Applier, 'isDelayed'>, comparison: Pick<UnitFileComparer, 'compare'>) {
    this.#applier = applier;
    this.#comparison = comparison;
  }

  /** Units without an assignment come first, then the others in the order of their assignments. */
  tasks(inputs: readonly UnitInput[], facts: MachineFacts, plan: typeof planUnitTask): UnitTask[] {
    const isOrdinary =
      facts.isLeaseValid && !facts.isStopping && facts.isOnHold !== true && facts.fenced.size === 0;
    const found: { task: UnitTask; revision: number }[] = [];
    for (const input of inputs) {
      if (isOrdinary && this.#steady.get(input) === plan) continue;
      const { unit, assignment, loaded } = input;
      const revision = assignment?.modRevision ?? 0;
      const compared = this.#comparison.compare(input);
      const isDown = input.fileHash !== null && !isRunningOrChanging(loaded);
      if (compared === null || this.#applier.isDelayed(unit, revision, isDown)) continue;
      const task = plan(compared, facts);
      const isActive = loaded?.activeState === 'active' && loaded.job === null;
      // Marks go first: a finished job's assignment is newer than those of the units that need it.
      if (task !== null) found.push({ task, revision: task.mark === undefined ? revision : 0 });
      else if (isOrdinary && isActive) this.#steady.set(input, plan);
    }
    return found.sort((a, b) => a.revision - b.revision).map(({ task }) => task);
  }
}
