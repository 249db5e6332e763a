import { defaultAvailability } from '@muster/core/options/availability';
import { templateOf } from '@muster/core/unit-file/unit-name';
import { hasReachedDesiredState } from '../hosts/unit-status.ts';
import type { PlanState } from './plan-state.ts';
import { assignedSpecOn } from '../model/rolling-units.ts';
import { isAddressUnpublished } from '../model/copy-address.ts';

/**
 * Whether this leader has seen the copy up for `MinReadySec=` without a break, so that an older
 * copy may stop. The first copy with a new file needs `CanarySec=`. If the time has not passed yet,
 * this sets a deadline for the next plan.
 */
export function isUpForMinReady(plan: PlanState, name: string, machine: string): boolean {
  if (!hasReachedDesiredState(plan.model, name, machine)) return false;
  // Clients need this time to switch over, so it starts only when the address is published.
  if (isAddressUnpublished(plan.model, name, machine)) return false;
  const { snapshot } = plan.model;
  const spec = assignedSpecOn(plan.model, name, machine);
  const { minReadyMs } = spec?.requirements.availability ?? defaultAvailability;
  const hasLasted = plan.upTimer.hasLasted(snapshot, { unit: name, machine }, minReadyMs);
  const hasNewFile = spec?.hash === snapshot.units.get(name)?.hash;
  return hasLasted && !(hasNewFile && plan.canaries.has(templateOf(name) ?? name));
}
