import { isWatched } from '@muster/core/model/assignment';
import type { Assignment } from '@muster/core/model/assignment';
import type { Crash } from '@muster/core/model/check-state';
import { formatUnitFailure } from '@muster/core/model/exit-status';
import type { ChangeFailure } from '@muster/core/model/rolling-update';
import type { Requirements } from '@muster/core/options/requirements';
import { rollingUpdateOf } from '@muster/core/status/failed-change';
import { describeFailedOutcome } from '@muster/core/status/failure-phrases';
import { formatTimeSpan } from '@muster/core/text/time-span';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { withoutSurgePrefix } from '@muster/core/unit-file/surge-name';
import { conditionOn, hasFailedOn, upToDateState } from '../hosts/unit-status.ts';
import type { Model } from '../model/model.ts';
import { judgeReach } from '../placement/availability.ts';
import type { PlanState } from '../placement/plan-state.ts';

/** Describes how a copy has failed a rolling update. */
export type ChangeFault = Pick<ChangeFailure, 'code' | 'reason' | 'invocationId'>;

export function requirementsOf({ snapshot }: Model, { unit, hash }: Assignment): Requirements {
  return unitFactsIn(snapshot, unit, hash).requirements;
}

/** Whether the copy's file lets an update go on while the copy is still being watched. */
export function watchesInParallel(model: Model, copy: Assignment): boolean {
  return requirementsOf(model, copy).replacement.watchesInParallel === true;
}

/** Returns how an updated copy has failed the rolling update, or null if it has not so far. */
export function rollingUpdateFaultOf(model: Model, copy: Assignment): ChangeFault | null {
  const { unit, machine } = copy;
  const state = upToDateState(model, unit, machine);
  if (state === null || !isWatched(copy)) return null;
  const crash = crashFaultOf(model, copy);
  if (!hasFailedOn(model, unit, machine)) return crash;
  const { invocationId } = state;
  const reason = describeFailedOutcome(state, requirementsOf(model, copy).check?.startMs);
  const isUnhealthy = conditionOn(model, unit, machine) === 'unhealthy';
  return { code: isUnhealthy ? 'unhealthy' : (crash?.code ?? 'failed'), reason, invocationId };
}

/** Returns the fault of a copy that works on its machine, but that a proxy cannot connect to. */
export function reachFaultOf(plan: PlanState, copy: Assignment): ChangeFault | null {
  const reach = judgeReach(plan, copy);
  return reach.type === 'failed'
    ? { code: 'failed', reason: reach.reason, invocationId: null }
    : null;
}

/**
 * Returns the fault for a crash, even if systemd has restarted the copy since. Without a health
 * check, early crashes are tolerated until the unit flaps: many programs retry in that way.
 */
export function crashFaultOf(model: Model, copy: Assignment): ChangeFault | null {
  const crash = crashDuringChange(model, copy);
  if (crash === null) return null;
  const { result, exit = null, ranMs, upMs, invocationId } = crash;
  const { check, availability } = requirementsOf(model, copy);
  const how = formatUnitFailure(copy.unit, result, exit);
  if (upMs === 0) {
    if (check === null && ranMs < availability.minReadyMs) return null;
    const reason = `its start failed after ${formatTimeSpan(ranMs)}: ${how}`;
    return { code: 'failed', reason, invocationId };
  }
  const isLate = upMs >= availability.minReadyMs;
  if (check === null && !isLate) return null;
  const reason = `it crashed after ${formatTimeSpan(upMs)}: ${how}`;
  return { code: isLate ? 'crashed' : 'failed', reason, invocationId };
}

/** Returns the copy's last crash, unless it was forgiven or predates the current rolling update. */
export function crashDuringChange(model: Model, copy: Assignment): Crash | null {
  const crash = upToDateState(model, copy.unit, copy.machine)?.crash;
  const change = rollingUpdateOf(model.snapshot, withoutSurgePrefix(copy.unit));
  if (crash === undefined || crash.result === 'success' || change === null) return null;
  if (copy.modRevision < change.createRevision) return null;
  return change.forgiven.includes(crash.invocationId ?? '') ? null : crash;
}
