import { isHolder } from '@muster/core/model/assignment';
import type { Assignment } from '@muster/core/model/assignment';
import { hasCurrentCounters } from '@muster/core/model/restart-counters';
import { waitsForTurn, takesTurns } from '@muster/core/model/rolling-update';
import type { ChangeFailure } from '@muster/core/model/rolling-update';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { reachFailureOf } from '@muster/core/status/proxy-reach';
import { hasReachedDesiredState, isRunning } from '../hosts/unit-status.ts';
import type { Model } from '../model/model.ts';
import type { PlanState } from '../placement/plan-state.ts';
import { crashFaultOf, requirementsOf, rollingUpdateFaultOf } from './faults.ts';

/** How long a copy that crashed after `MinReadySec=` has to stay up to count as recovered. */
const afterCrashMs = 10 * 60_000;

/** Returns the copy that caused the failure, if it is still meant to run with the new file. */
function retriedCopy({ snapshot }: Model, failure: ChangeFailure): Assignment | null {
  // Such a copy has been up all along, so that proves nothing.
  if (failure.code === 'errors') return null;
  const { unit, machine, hash, rolledBack } = failure;
  const record = snapshot.units.get(unit);
  const { isGlobal } = unitFactsIn(snapshot, unit, hash);
  const isThis = (other: { readonly unit: string; readonly machine: string }): boolean =>
    other.unit === unit && (!isGlobal || other.machine === machine);
  if (record === undefined || !takesTurns(record) || rolledBack.some(isThis)) return null;
  const copies = [...(snapshot.assignments.get(unit)?.values() ?? [])];
  const copy = copies.find((each) => isHolder(each) && isThis(each) && each.hash === hash) ?? null;
  // After a restart by a move has failed, the old copy has the same file but was not restarted.
  const isOwnTurn = failure.isRestart === true || failure.id === record.rolling?.id;
  return isOwnTurn && copy !== null && waitsForTurn(record, copy) ? null : copy;
}

function hasCrashedLate(model: Model, failure: ChangeFailure, copy: Assignment): boolean {
  return failure.code === 'crashed' || crashFaultOf(model, copy)?.code === 'crashed';
}

/** A loaded copy that does not run is in its desired state, but proves nothing about its file. */
function isIdle(model: Model, { unit, machine, desiredState }: Assignment): boolean {
  return desiredState === 'loaded' && !isRunning(model, unit, machine);
}

/** Returns the failed copy if it has since been up with the new file for long enough. */
export function recoveredFailedCopy(plan: PlanState, failure: ChangeFailure): Assignment | null {
  const { model, upTimer } = plan;
  const copy = retriedCopy(model, failure);
  if (copy === null || !hasReachedDesiredState(model, copy.unit, copy.machine)) return null;
  if (isIdle(model, copy) || reachFailureOf(model.snapshot, copy) !== null) return null;
  const { minReadyMs } = requirementsOf(model, copy).availability;
  const ms = hasCrashedLate(model, failure, copy) ? Math.max(afterCrashMs, minReadyMs) : minReadyMs;
  return upTimer.hasLasted(model.snapshot, copy, ms) ? copy : null;
}

/** Whether the failed copy is starting again, so that the change may soon resume. */
export function mayFailureClearSoon(model: Model, failure: ChangeFailure): boolean {
  const copy = retriedCopy(model, failure);
  if (copy === null || failure.code === 'companion' || !model.hosts.has(copy.machine)) return false;
  if (hasCrashedLate(model, failure, copy) || isIdle(model, copy)) return false;
  const unit = model.snapshot.units.get(copy.unit);
  if (unit !== undefined && !hasCurrentCounters(unit, copy)) return true;
  if (hasReachedDesiredState(model, copy.unit, copy.machine))
    return reachFailureOf(model.snapshot, copy) === null;
  return rollingUpdateFaultOf(model, copy) === null;
}
