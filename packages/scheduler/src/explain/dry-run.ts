import type { PlacementChange } from '@muster/core/interfaces/leadership';
import { forgottenMachines } from '../liveness/brake.ts';
import type { Plan, PlanOptions, UnplacedUnit } from '../placement/plan.ts';
import type { Model } from '../model/model.ts';
import { planPlacements } from '../planner/plan-placements.ts';

/**
 * What the leader would decide about a snapshot if it did not have to wait. Absent machines count
 * as failed, unless the brake has stopped their failover.
 */
export interface DryRun {
  /** Its hosts have the plan applied, until an enclosing `tentatively` undoes that. */
  readonly model: Model;
  readonly plan: Plan;
  /** Absent machines whose failover the brake has stopped. */
  readonly held: ReadonlySet<string>;
  /** `plan.unplaced`, indexed by unit name. */
  readonly unplaced: ReadonlyMap<string, UnplacedUnit>;
  /** `plan.changes`, indexed by unit name. */
  readonly changes: ReadonlyMap<string, PlacementChange>;
  /** Whether the plan leaves units stopping on a machine that takes new units. */
  readonly isEnding: boolean;
}

/** How many machines at most are checked to explain why a unit cannot be placed. */
export const maxMachinesToExplain = 32;

/** Plans without writing anything. Mutates the model. */
export function dryRun(
  model: Model,
  options: Pick<PlanOptions, 'relocations' | 'checkAllFor' | 'maxChanges'> = {},
): DryRun {
  const held = heldBack(model);
  const gone = [...model.absent.difference(held)];
  const plan = planPlacements(model, {
    now: 0,
    absentSince: new Map(gone.map((machine) => [machine, 0])),
    certainAfterMs: 0,
    forgotten: forgottenMachines(model),
    maxReasons: maxMachinesToExplain,
    ...options,
  });
  return {
    model,
    plan,
    held,
    unplaced: new Map(plan.unplaced.map((entry) => [entry.unit, entry])),
    changes: new Map(plan.changes.map((change) => [change.unit, change])),
    isEnding: model.schedulable.some(({ terminating }) => terminating.size > 0),
  };
}

function heldBack({ snapshot: { brake, losses }, absent }: Model): ReadonlySet<string> {
  if (brake?.isOn !== true) return new Set();
  return new Set([...absent].filter((id) => brake.machines.includes(id) && !losses.has(id)));
}
