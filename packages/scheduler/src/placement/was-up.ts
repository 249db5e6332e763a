import { isActive, isHolder } from '@muster/core';
import type { Assignment, RequestedMove } from '@muster/core';
import { copyKey } from '../hosts/copy-key.ts';
import { reportedState } from '../hosts/unit-status.ts';
import { assignmentsOf } from './plan-state.ts';
import type { PlanState } from './plan-state.ts';

/**
 * Computes `Assignment.wasUp` for a new assignment. Later assignments inherit the flag, or else
 * each attempt would take down one more instance. A restart outside a rolling change clears it,
 * which is how an operator accepts that the unit is skipped.
 */
export function wasUp(plan: PlanState, next: Omit<Assignment, 'modRevision'>): boolean {
  const { unit, machine, role, desiredState } = next;
  if (role !== 'holder' || desiredState !== 'launched') return false;
  const { model } = plan;
  if (!model.snapshot.assignments.has(unit) && !plan.activeMoves.has(unit)) return false;
  const spec = model.specs.get(unit);
  const earlier = assignmentsOf(plan, unit).filter(
    (each) => each.machine === machine || spec?.requirements.isGlobal !== true,
  );
  const isMarked = earlier.some((each) => each.wasUp === true && each.desiredState === 'launched');
  const stored = earlier.find((each) => each.machine === machine && isHolder(each));
  if (stored !== undefined) {
    const key = copyKey(unit, machine);
    const hasTurn = plan.turns.has(key) || plan.credentialTurns.has(key);
    if (hasTurn) return isMarked || isActive(reportedState(model, unit, machine));
    return isMarked && stored.restarts === next.restarts && stored.incarnation === next.incarnation;
  }
  // A `stop-first` move has removed the unit's state, so ask the move whether the unit was up.
  const move: Partial<RequestedMove> | undefined = plan.activeMoves.get(unit);
  if (move !== undefined) return move.down?.includes(unit) !== true;
  return (
    isMarked ||
    earlier.some((each) => {
      const state = reportedState(model, unit, each.machine);
      // A lost machine has no states. Assume that its launched services were up.
      return state === null
        ? each.desiredState === 'launched' && spec?.endsWhenDone !== true
        : isActive(state);
    })
  );
}
