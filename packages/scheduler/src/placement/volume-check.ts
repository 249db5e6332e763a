import type { Assignment, VolumeCheck } from '@muster/core/model/assignment';
import { isUpgraded } from '@muster/core/model/releases';
import { withoutSurgePrefix } from '@muster/core/unit-file/surge-name';
import { reportedState } from '../hosts/unit-status.ts';
import { assignmentsOf } from './plan-state.ts';
import type { PlanState } from './plan-state.ts';

type Next = Omit<Assignment, 'modRevision'>;

/** Sets `Assignment.volumeCheck` for a deploy of a container, and never for a failover or a move. */
export function withVolumeCheck(plan: PlanState, next: Next): Next {
  const { snapshot } = plan.model;
  if (!isUpgraded(snapshot) || !snapshot.files.get(next.hash)?.includes('[Container]')) return next;
  const volumeCheck = volumeCheckOf(plan, next);
  return volumeCheck === undefined ? next : { ...next, volumeCheck };
}

function volumeCheckOf(plan: PlanState, next: Next): VolumeCheck | undefined {
  const { unit, machine, incarnation } = next;
  const { placements, restore } = plan.model.snapshot;
  // A blue-green copy stands in for an instance, whose own turn is checked.
  if (withoutSurgePrefix(unit) !== unit) return undefined;
  const earlier = assignmentsOf(plan, unit);
  const isRestored = incarnation < (restore?.firstRevision ?? 0);
  if (!placements.has(unit) && !isRestored) return 'all';
  // A refused unit must not get past the check by going to another machine.
  const isStillNew = (each: Assignment): boolean =>
    each.volumeCheck === 'all' &&
    (each.machine === machine || reportedState(plan.model, unit, each.machine)?.problem != null);
  if (earlier.some(isStillNew)) return 'all';
  const stored = earlier.find((each) => each.machine === machine);
  return stored !== undefined && stored.hash !== next.hash ? 'added' : undefined;
}
