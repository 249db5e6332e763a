import type { Assignment } from '@muster/core/model/assignment';
import { isTriggerUnit } from '@muster/core/options/companions';
import { isActive, isDown } from '@muster/core/status/activity';
import { judgeReach, mayReplaceOldCopy } from './availability.ts';
import { isMachineForgotten } from './plan-state.ts';
import type { DesiredPlacements, PlanState } from './plan-state.ts';
import { addUnit, isSchedulable, removeUnit } from '../hosts/host.ts';
import { describeMissingResource } from '../constraints/resources.ts';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import { failureVerb, hasFailedOn, reportedState } from '../hosts/unit-status.ts';
import { assignedSpecOn } from '../model/rolling-units.ts';
import { rejectionReason } from '../constraints/filter.ts';
import { copyKey } from '../hosts/copy-key.ts';

/**
 * Keeps the record of a released copy as long as the copy may run: until its machine reports that
 * it is down. muster never starts a released copy, but its timer, socket or path unit may.
 */
export function keepReleasedCopy(
  plan: PlanState,
  wanted: DesiredPlacements,
  assignment: Assignment,
): void {
  const { unit, machine } = assignment;
  const isPresent = plan.model.hosts.has(machine);
  const hasEnded = isPresent
    ? isDown(reportedState(plan.model, unit, machine)) && !mayBeTriggered(plan, assignment)
    : isMachineForgotten(plan, machine);
  const reason = isPresent ? 'it does not run there any more' : 'its machine was removed';
  if (hasEnded) plan.withdrawalReasons.set(copyKey(unit, machine), reason);
  else wanted.set(machine, assignment);
}

/** Whether a released timer, socket or path unit on that machine still needs this unit's file. */
function mayBeTriggered(plan: PlanState, { unit, machine, desiredState }: Assignment): boolean {
  if (desiredState !== 'loaded') return false;
  const { affinity, snapshot } = plan.model;
  return [...affinity.of(unit), ...(affinity.followers.get(unit) ?? [])].some(
    (peer) =>
      isTriggerUnit(peer) &&
      snapshot.assignments.get(peer)?.get(machine)?.role === 'released' &&
      !isDown(reportedState(plan.model, peer, machine)),
  );
}

/**
 * Resolves the released copies of a unit whose holder is present. They are removed once the holder
 * is available. If the holder has failed, a running released copy becomes the holder again. Nothing
 * happens while musterd is stopped on the holder, whose state may then be stale.
 */
export function resolveReleasedCopies(
  plan: PlanState,
  { unit, wanted, holder }: { unit: UnitSpec; wanted: DesiredPlacements; holder: string },
): void {
  const released = [...wanted.values()].filter(({ role }) => role === 'released');
  if (released.length === 0 || !isSchedulable(plan.model.hosts.get(holder))) return;
  if (plan.retainedCopies.has(unit.name)) return;
  if (mayReplaceOldCopy(plan, unit.name, holder)) {
    if (mayHaveDiedBeforeTerm(plan, unit.name, holder)) return;
    for (const { machine } of released) wanted.delete(machine);
    return;
  }
  const isUnreachable = judgeReach(plan, { unit: unit.name, machine: holder }).type === 'failed';
  if (!isUnreachable && !hasFailedOn(plan.model, unit.name, holder)) return;
  const how = failureVerb(plan.model, unit.name, holder);
  const running = released.find(({ machine }) => canBecomeHolder(plan, unit, machine));
  if (running === undefined) return;
  // The running released copy becomes the holder again, in place of the failed one.
  const to = running.machine;
  const [failedHost, runningHost] = [plan.model.hosts.get(holder), plan.model.hosts.get(to)];
  if (failedHost !== undefined) removeUnit(failedHost, unit.name);
  if (runningHost !== undefined) addUnit(runningHost, unit);
  wanted.delete(holder);
  wanted.set(to, { machine: to, role: 'holder', reason: `it runs there and ${how} on ${holder}` });
  plan.withdrawalReasons.set(copyKey(unit.name, holder), `it ${how} there and runs on ${to}`);
}

/**
 * Whether a copy that an earlier leader has assigned may only seem to be up. Its machine may
 * have died as that leader, and stays present until its lease expires. This sets a deadline.
 */
function mayHaveDiedBeforeTerm(plan: PlanState, name: string, machine: string): boolean {
  const { termStart, certainAfterMs } = plan.options;
  const assignedAt = plan.model.snapshot.assignments.get(name)?.get(machine)?.modRevision ?? 0;
  if (termStart === undefined || assignedAt > termStart.revision) return false;
  return !plan.upTimer.isDue(termStart.at + certainAfterMs);
}

function canBecomeHolder(plan: PlanState, unit: UnitSpec, machine: string): boolean {
  const host = plan.model.hosts.get(machine);
  const state = reportedState(plan.model, unit.name, machine);
  if (!isSchedulable(host) || !isActive(state)) return false;
  const copy = assignedSpecOn(plan.model, unit.name, machine) ?? unit;
  return (
    rejectionReason(plan.model, copy, host) === null && describeMissingResource(copy, host) === null
  );
}
