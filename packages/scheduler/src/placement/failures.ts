import { isFailoverHistory } from '@muster/core/model/assignment';
import type { Assignment, RescheduleHistory } from '@muster/core/model/assignment';
import { formatUnitFailure } from '@muster/core/model/exit-status';
import { hasCurrentCounters } from '@muster/core/model/restart-counters';
import { waitsForTurn } from '@muster/core/model/rolling-update';
import type { Unit } from '@muster/core/model/unit';
import type { UnitState } from '@muster/core/model/unit-state';
import { defaultAvailability } from '@muster/core/options/availability';
import { rescheduleDelayMs } from '@muster/core/options/reschedule';
import type { ReschedulePolicy } from '@muster/core/options/reschedule';
import { processActivityOf, isActive, isDown } from '@muster/core/status/activity';
import { conditionOf, isServing } from '@muster/core/status/condition';
import { cannotExecuteProgram, missingProgramOf } from '@muster/core/status/missing-program';
import { parseUnitName } from '@muster/core/unit-file/unit-name';
import type { Model } from '../model/model.ts';
import { upToDateState } from '../hosts/unit-status.ts';
import { hasUntriedMachine, maxFailedMachines } from './failover-history.ts';
import type { DueReschedule, PlanOptions, RescheduleObservation, ReschedulePlan } from './plan.ts';
import type { CopyUptimeTimer } from './up-timer.ts';

/** A service of `Type=simple` is active for a moment even if its program is missing. */
const hasRunAfterMs = defaultAvailability.minReadyMs;

/**
 * Decides which failed units are tried on another machine now: for `Reschedule=on-failure`, or for
 * 203/EXEC after a failover. Pure. A delay starts when this leader first sees the failure,
 * so that no other clock matters.
 */
export function planReschedules(
  model: Model,
  { now, observedConditions: before }: PlanOptions,
  timer: CopyUptimeTimer,
): ReschedulePlan {
  const observedConditions = new Map<string, RescheduleObservation>();
  const moves = new Map<string, DueReschedule>();
  const recovered = new Set<string>();
  const exhausted: { unit: string; machine: string }[] = [];
  const observeSince = ({ assignment, state }: Copy, condition: 'up' | 'failed'): number => {
    const of = `${assignment.machine} ${assignment.modRevision} ${state.invocationId ?? ''}`;
    const seen = before?.get(assignment.unit);
    const isSame = seen?.condition === condition && seen.of === of;
    const observation = isSame ? seen : { condition, of, since: now };
    observedConditions.set(assignment.unit, observation);
    return observation.since;
  };
  for (const name of model.failing) {
    const reschedule = model.specs.get(name)?.requirements.reschedule ?? null;
    const copy = currentCopy(model, name);
    if (copy === null) continue;
    const { assignment, state } = copy;
    const failures = storedFailuresOf(model, name);
    if (failures !== null && isFailoverHistory(failures)) {
      if (cannotExecuteProgram(state) && hasUntriedMachine(model, assignment, failures.machines)) {
        moves.set(name, missingProgramMoveOf(model, copy, failures));
        continue;
      }
      if (isActive(state) || hasProgramEnded(state)) {
        if (!isActive(state) || timer.isDue(observeSince(copy, 'up') + hasRunAfterMs))
          recovered.add(name);
        continue;
      }
    }
    const condition = observedIn(state);
    if (reschedule === null || condition === null) continue;
    if (condition === 'up' && failures === null) continue;
    const since = observeSince(copy, condition);
    const attempts = failures?.attempts ?? 0;
    if (condition === 'failed' && attempts >= reschedule.limit) {
      exhausted.push({ unit: name, machine: assignment.machine });
      continue;
    }
    const ms = condition === 'up' ? reschedule.resetMs : rescheduleDelayMs(reschedule, attempts);
    if (!timer.isDue(since + ms)) continue;
    if (condition === 'up') recovered.add(name);
    else moves.set(name, failedMoveOf(copy, reschedule, failures));
  }
  exhausted.sort((a, b) => (a.unit < b.unit ? -1 : 1));
  return { observedConditions, moves, recovered, exhausted };
}

/** Whether `planReschedules` has something to do for the unit, now or later. */
export function needsRescheduleDecision(model: Model, name: string): boolean {
  if (isFailoverHistory(storedFailuresOf(model, name))) return true;
  if (model.specs.get(name)?.requirements.reschedule == null) return false;
  const copy = currentCopy(model, name);
  const condition = copy && observedIn(copy.state);
  return condition === 'failed' || (condition === 'up' && storedFailuresOf(model, name) !== null);
}

/** Returns a unit's stored failures. Null if there are none since its last change or restart. */
export function storedFailuresOf({ snapshot }: Model, name: string): RescheduleHistory | null {
  const failures = snapshot.placements.get(name)?.failures;
  return failures?.unitRevision === snapshot.units.get(name)?.modRevision
    ? (failures ?? null)
    : null;
}

interface Copy {
  readonly unit: Unit;
  readonly assignment: Assignment;
  readonly state: UnitState;
}

/**
 * Returns the unit's single holder, or null if there is none or it lags behind the unit's record.
 */
function currentCopy(model: Model, name: string): Copy | null {
  const { snapshot, unreadableUnits } = model;
  const unit = snapshot.units.get(name);
  const byMachine = snapshot.assignments.get(name);
  if (unit?.desiredState !== 'launched' || byMachine === undefined) return null;
  if (unreadableUnits.has(name) || parseUnitName(name).isTemplate) return null;
  const [assignment, ...others] = [...byMachine.values()].filter(({ role }) => role === 'holder');
  if (assignment === undefined || others.length > 0) return null;
  const isSameContent = assignment.hash === unit.hash && hasCurrentCounters(unit, assignment);
  const isCurrent =
    (isSameContent || waitsForTurn(unit, assignment)) &&
    assignment.incarnation === unit.createRevision &&
    assignment.desiredState === 'launched';
  const state = upToDateState(model, name, assignment.machine);
  if (!isCurrent || state === null) return null;
  // Where musterd was stopped, no agent could stop the unit.
  const isThere = snapshot.machines.get(assignment.machine)?.awaySince === null;
  return isThere ? { unit, assignment, state } : null;
}

/** Results of start jobs that never ran the unit because of a problem on the machine. */
const failedJobs = ['dependency', 'failed', 'timeout', 'assert', 'unsupported'];

/** Classifies a state as up or failed. Null if it is neither, or not known yet. */
function observedIn(state: UnitState): RescheduleObservation['condition'] | null {
  const { result, problem } = state;
  // An active copy never counts as failed. After a failed pull, another machine might not start it
  // at all, and the cause of a failing health check is rarely the machine.
  if (isActive(state)) {
    const isUp = isServing(state) && conditionOf({ ...state, check: null }, 'launched') === 'up';
    return isUp ? 'up' : null;
  }
  if (problem !== null || processActivityOf(state) === 'failed') return 'failed';
  if (!isDown(state) || result === null) return null;
  if (failedJobs.includes(result)) return 'failed';
  return result === 'success' ? 'up' : null;
}

/** Whether the program of a copy that is not active was executed, with whatever result. */
function hasProgramEnded(state: UnitState): boolean {
  if (state.exit !== undefined) return !cannotExecuteProgram(state);
  return isDown(state) && state.result === 'success';
}

function missingProgramMoveOf(
  { snapshot }: Model,
  { assignment: { machine }, state }: Copy,
  failures: RescheduleHistory,
): DueReschedule {
  const program = missingProgramOf(snapshot, state) ?? 'its program';
  return {
    machine,
    reason: `${machine} could not execute ${program} after a failover`,
    failures: { ...failures, machines: [...failures.machines, machine] },
  };
}

function failedMoveOf(
  { unit, assignment: { machine }, state }: Copy,
  reschedule: ReschedulePolicy,
  failures: RescheduleHistory | null,
): DueReschedule {
  const attempts = (failures?.attempts ?? 0) + 1;
  const others = (failures?.machines ?? []).filter((each) => each !== machine);
  const machines = [...others, machine].slice(-maxFailedMachines);
  const of = reschedule.limit === Infinity ? '' : ` of ${reschedule.limit}`;
  return {
    machine,
    reason: `it failed on ${machine}: ${failureCause(state)}; attempt ${attempts}${of}`,
    failures: { attempts, machines, unitRevision: unit.modRevision },
  };
}

export function failureCause({ unit, problem, result, subState, exit }: UnitState): string {
  return problem ?? formatUnitFailure(unit, result ?? subState, exit ?? null);
}
