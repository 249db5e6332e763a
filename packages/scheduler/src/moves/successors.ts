import { olderMachines } from '@muster/core';
import type { StartedMove } from '@muster/core';
import { answeringState, isRunning } from '../hosts/unit-status.ts';
import type { Model } from '../model/model.ts';
import type { MoveProgress } from '../placement/plan.ts';
import type { PlanState } from '../placement/plan-state.ts';

/**
 * Has the next machine of a `stop-first` move pull its images while the old copies still run. It
 * gets the containers with the role `successor`, which loads them and starts nothing.
 * @param names - the units of the move that are still on their old machine
 * @returns null: the machine is ready, or has nothing to prepare
 */
export function prepareSuccessors(
  plan: PlanState,
  move: StartedMove,
  names: readonly string[],
): MoveProgress | null {
  const { model } = plan;
  const containers = names.filter((name) => {
    return (plan.renewing.get(name) ?? model.specs.get(name))?.requirements.needsQuadlet === true;
  });
  if (move.order !== 'stop-first' || containers.length === 0) return null;
  if (isCalledOff(model, move)) return { type: 'void' };
  if (!isWorthWaiting(model, move)) return null;
  let isReady = true;
  for (const name of containers) {
    const state = isSuccessor(model, name, move.to) ? answeringState(model, name, move.to) : null;
    if (state?.problem != null) {
      return {
        type: 'fails',
        reason: `${name} failed on ${move.to}: ${state.problem}`,
        isReverted: true,
      };
    }
    isReady &&= state !== null;
  }
  if (isReady) return null;
  for (const name of containers) plan.successors.set(name, move);
  return { type: 'moves' };
}

/** A successor stays while its move goes on, and then becomes the holder. Any other is withdrawn. */
export function keepSuccessors(plan: PlanState, move: StartedMove, { type }: MoveProgress): void {
  if (type !== 'begins' && type !== 'moves') return;
  for (const name of move.units)
    if (isSuccessor(plan.model, name, move.to)) plan.successors.set(name, move);
}

function isSuccessor({ snapshot }: Model, name: string, machine: string): boolean {
  return snapshot.assignments.get(name)?.get(machine)?.role === 'successor';
}

/** The successor has failed in an earlier plan, or the rebalance of this move was ended. */
export function isCalledOff({ snapshot }: Model, move: StartedMove): boolean {
  return 'asker' in move ? 'failure' in move : snapshot.rebalance?.end !== undefined;
}

/** An older musterd would take a successor for a second holder. */
function isWorthWaiting(model: Model, { units, from, to }: StartedMove): boolean {
  const target = model.hosts.get(to);
  if (target === undefined || target.rank < 0 || target.maintenance !== null) return false;
  // A forced drain must not depend on a registry.
  if (model.snapshot.maintenance.get(from)?.task?.isForced === true) return false;
  return (
    units.some((name) => isRunning(model, name, from)) &&
    olderMachines(model.snapshot, 'successors').length === 0
  );
}
