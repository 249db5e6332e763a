import type { PlannedMove } from '@muster/core';
import { copyKey } from '../hosts/copy-key.ts';
import { checkStatusOn, servesWhileFailing } from '../hosts/unit-status.ts';
import type { Model } from '../model/model.ts';
import type { PlanState } from '../placement/plan-state.ts';

/**
 * Whether a drain waits because the new copy is unhealthy, and so is the old one, which still
 * serves. The cause is then elsewhere, and another machine would not help. A new unit file ends the
 * wait, because it may be the fix.
 */
export function waitsForUnhealthy(model: Model, unit: string, move: PlannedMove): boolean {
  return isUnhealthyInDrain(model, unit, move) && servesWhileFailing(model, unit, move.from);
}

/** Whether an unhealthy new copy gets more time, since the old one may recover first. */
export function mayPassSoon(
  { model, upTimer, options }: PlanState,
  unit: string,
  move: PlannedMove,
): boolean {
  if (!isUnhealthyInDrain(model, unit, move)) return false;
  const key = `${copyKey(unit, move.to)} awaited`;
  const hasWaited = upTimer.since(key) < options.now;
  if (servesWhileFailing(model, unit, move.from)) return true;
  const { intervalMs = 0, timeoutMs = 0 } = model.specs.get(unit)?.requirements.check ?? {};
  return hasWaited && !upTimer.hasRunLasted(`${key} alone`, 3 * intervalMs + timeoutMs);
}

function isUnhealthyInDrain(model: Model, unit: string, { from, to }: PlannedMove): boolean {
  const task = model.snapshot.maintenance.get(from)?.task;
  if (task?.state !== 'draining' || task.isForced === true || model.pending.has(unit)) return false;
  return checkStatusOn(model, unit, to) === 'failing';
}
