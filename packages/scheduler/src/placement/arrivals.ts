import { defaultAvailability } from '@muster/core';
import { hasArrived } from '../hosts/unit-status.ts';
import type { Model } from '../model/model.ts';
import type { PlanState } from './plan-state.ts';
import { isUnlisted } from '../model/copy-address.ts';

/**
 * Whether this leader has seen the unit up on the machine for `MinReadySec=` without a break, so
 * that an older copy may end. If it has not been up for long enough, this sets a deadline for the
 * next plan.
 */
export function isProven(plan: PlanState, name: string, machine: string): boolean {
  if (!hasArrived(plan.model, name, machine)) return false;
  // Clients need this time to change over, so it begins when they can find the copy.
  if (isUnlisted(plan.model, name, machine)) return false;
  const { now, arrivals: before } = plan.options;
  const id = `${name} on ${machine}`;
  const since = before?.get(id) ?? now;
  const readyAt = since + readyMs(plan.model, name);
  plan.arrivals.set(id, since);
  if (now >= readyAt) return true;
  plan.deadlines.push(readyAt);
  return false;
}

/** How long the unit has to be up before it counts as having arrived. */
function readyMs({ specs }: Pick<Model, 'specs'>, name: string): number {
  return (specs.get(name)?.requirements.availability ?? defaultAvailability).minReadyMs;
}
