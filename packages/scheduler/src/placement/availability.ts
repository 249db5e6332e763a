import { defaultAvailability } from '@muster/core/options/availability';
import { templateOf } from '@muster/core/unit-file/unit-name';
import { missingReachOf } from '@muster/core/status/proxy-reach';
import { hasReachedDesiredState } from '../hosts/unit-status.ts';
import type { PlanState } from './plan-state.ts';
import { assignedSpecOn } from '../model/rolling-units.ts';
import { isAddressUnpublished } from '../model/copy-address.ts';
import type { Model } from '../model/model.ts';
import { copyKey } from '../hosts/copy-key.ts';
import type { CopyUptimeTimer } from './up-timer.ts';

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

/** How long the proxies have to reach a new copy. They repeat a failed probe twice in this time. */
const reachMs = 10_000;
/** A copy without a check is up before it listens, so a failed probe means little at first. */
const uncheckedReachMs = 60_000;

/** A proxy that stays silent delays a copy, but only one that cannot connect fails it. */
type Reach =
  { readonly type: 'reached' | 'awaited' } | { readonly type: 'failed'; readonly reason: string };

/** Judges whether the expected proxies reach the copy. While that is open, this sets a deadline. */
export function judgeReach(
  { model, upTimer }: { readonly model: Model; readonly upTimer: CopyUptimeTimer },
  copy: { readonly unit: string; readonly machine: string },
): Reach {
  const missing = missingReachOf(model.snapshot, copy);
  if (missing === null) return { type: 'reached' };
  const { address, failure } = missing;
  const hasCheck = assignedSpecOn(model, copy.unit, copy.machine)?.requirements.check !== null;
  const ms = failure === null || hasCheck ? reachMs : uncheckedReachMs;
  const key = `${copyKey(copy.unit, copy.machine)} reach ${address.modRevision}`;
  if (!upTimer.hasRunLasted(key, ms)) return { type: 'awaited' };
  return failure === null ? { type: 'reached' } : { type: 'failed', reason: failure };
}

/** Whether the copy is up for `MinReadySec=`, and the proxies reach it. Both waits run together. */
export function mayReplaceOldCopy(plan: PlanState, unit: string, machine: string): boolean {
  const isReached = judgeReach(plan, { unit, machine }).type === 'reached';
  return isUpForMinReady(plan, unit, machine) && isReached;
}
