import { isActive } from '@muster/core';
import type { Assignment, RequestedMove } from '@muster/core';
import { copyKey } from '../hosts/copy-key.ts';
import { isHolder, presentState } from '../hosts/unit-status.ts';
import type { PlanState } from './plan-state.ts';

/**
 * Decides `Assignment.wasUp` for an assignment that is about to be written. A later change inherits
 * it, or each attempt would take down one more instance. A change that is not rolling drops it,
 * which is how an operator accepts that the unit is skipped.
 */
export function wasUp(plan: PlanState, next: Omit<Assignment, 'modRevision'>): boolean {
  const { unit, machine, role, desiredState } = next;
  if (role !== 'holder' || desiredState !== 'launched') return false;
  const { model } = plan;
  const { units, assignments, states } = model.snapshot;
  const stored = assignments.get(unit)?.get(machine);
  const isInPlace = stored !== undefined && isHolder(stored);
  const isJudged =
    units.get(unit)?.rolling !== undefined || plan.credentialTurns.has(copyKey(unit, machine));
  if (isInPlace && !isJudged) return false;
  if (stored?.wasUp === true && stored.incarnation === next.incarnation) return true;
  // In a move that stops the unit first, no machine reports it any more.
  const move: Partial<RequestedMove> | undefined = plan.activeMoves.get(unit);
  if (move !== undefined && !isInPlace) return move.down?.includes(unit) !== true;
  const isGlobal = model.specs.get(unit)?.requirements.isGlobal === true;
  const places = isGlobal ? [machine] : [...(states.get(unit)?.keys() ?? [])];
  return places.some((id) => isActive(presentState(model, unit, id)));
}
