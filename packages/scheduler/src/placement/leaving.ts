import { lastLaunchedKeptCopy } from '@muster/core/acceptance/preview';
import type { Assignment } from '@muster/core/model/assignment';
import { renamedUnitsOf } from '@muster/core/projects/renamed-units';
import { isDown } from '@muster/core/status/activity';
import { assignmentsOf, isMachineForgotten } from './plan-state.ts';
import type { PlanState } from './plan-state.ts';
import { upToDateState } from '../hosts/unit-status.ts';

/**
 * Whether an assignment has to stay, marked as leaving, until its machine reports the unit as
 * stopped (docs/internals/partition-proof.md). Even a destroyed unit needs that in these cases:
 * - The unit has `OnPartition=stop`, or a renamed unit waits for its data.
 * - The machine has not answered yet, so there is no state whose removal would show the stop.
 * - Only that machine can report the end of an open run of a job with `Once=yes`, the last trigger
 *   of a timer with a stamp, or the result of a timer's job.
 */
export function mustAwaitStopReport(plan: PlanState, stored: Assignment): boolean {
  const { model } = plan;
  const { unit, machine, role, isLeaving } = stored;
  if (role !== 'holder' || model.specs.get(unit)?.requirements.isGlobal === true) {
    return false;
  }
  const isBound = stored.onPartition === 'stop';
  const present = model.snapshot.machines.get(machine);
  const isRenamed =
    !model.snapshot.units.has(unit) &&
    renamedUnitsOf(model.snapshot, unit).some((renamedUnit) =>
      model.snapshot.units.has(renamedUnit),
    );
  // The renamed unit can run only on this machine, so it has to wait for it in any case.
  if (present === undefined && isRenamed) return !isMachineForgotten(plan, machine);
  if (present === undefined) return isBound && !isMachineCertainlyGone(plan, machine);
  const state = upToDateState(model, unit, machine);
  if (isLeaving === true) {
    // If the agent reports a problem, it cannot stop the unit this way, so remove the assignment.
    return !isDown(state) && state?.problem == null;
  }
  if (isBound || isRenamed) return true;
  const mayTrigger = state?.timer?.stamp !== undefined && !isDown(state);
  const owesReport =
    (mayTrigger || state?.timer?.run?.result === 'running') && model.snapshot.units.has(unit);
  return (
    (state === null || stored.run?.outcome === 'open' || owesReport) && present.awaySince === null
  );
}

/**
 * Whether no unit with `OnPartition=stop` can run on an absent machine any more: the machine
 * reported its shutdown, or it has been absent for long enough. If not, this sets a deadline for
 * the next plan.
 */
export function isMachineCertainlyGone(
  { model, options, upTimer }: PlanState,
  machine: string,
): boolean {
  const since = options.absentSince.get(machine);
  if (since === undefined) return false;
  if (model.snapshot.losses.get(machine)?.hasShutDown === true) return true;
  return upTimer.isDue(since + options.certainAfterMs);
}

/** Returns the assignment marked as leaving, which tells its machine to stop the unit. */
export function leavingAssignment(
  stored: Assignment,
  reason: string,
): Omit<Assignment, 'modRevision'> {
  const { modRevision: _, at: __, restartOf: ___, ...rest } = stored;
  return { ...rest, desiredState: 'loaded', role: 'holder', isLeaving: true, reason };
}

/** Lists the machines on which the unit may still run although it does not belong there, sorted. */
export function machinesStillStopping(
  plan: PlanState,
  name: string,
  isWanted: (machine: string) => boolean,
): string[] {
  const { snapshot } = plan.model;
  // Kept copies never stop by themselves, so only the one that was launched last counts.
  const last = plan.model.kept.has(name) ? lastLaunchedKeptCopy(snapshot, name) : null;
  const reporting = [...(snapshot.states.get(name)?.keys() ?? [])].filter((machine) => {
    const isKept = snapshot.states.get(name)?.get(machine)?.kept !== undefined;
    if (isKept && last !== null && last.machine !== machine) return false;
    const isLeft = snapshot.assignments.get(name)?.get(machine)?.isLeaving === true;
    return snapshot.machines.has(machine) && !isLeft;
  });
  const leaving = assignmentsOf(plan, name)
    .filter((stored) => mustAwaitStopReport(plan, stored))
    .map(({ machine }) => machine);
  return [...new Set([...reporting, ...leaving])].filter((machine) => !isWanted(machine)).sort();
}
