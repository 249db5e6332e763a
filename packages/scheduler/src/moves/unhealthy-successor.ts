import type { PlannedMove } from '@muster/core';
import { checkStatusOn, servesWhileFailing } from '../hosts/unit-status.ts';
import type { Model } from '../model/model.ts';

/**
 * Whether a drain waits for a new copy that fails its check, because the old copy fails it too and
 * still serves. The cause is then elsewhere, and another machine would not help. A new file of the
 * unit ends the waiting, because it may be the fix.
 */
export function waitsForUnhealthy(model: Model, unit: string, { from, to }: PlannedMove): boolean {
  const task = model.snapshot.maintenance.get(from)?.task;
  if (task?.state !== 'draining' || task.isForced === true || model.pending.has(unit)) return false;
  return checkStatusOn(model, unit, to) === 'failing' && servesWhileFailing(model, unit, from);
}
