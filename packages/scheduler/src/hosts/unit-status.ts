import {
  activityOf,
  conditionOf,
  isActive,
  isDown,
  isServing,
  isWrong,
  outcomeOf,
  parseUnitName,
  waitsForTurn,
} from '@muster/core';
import type {
  Assignment,
  CheckState,
  ClusterSnapshot,
  Condition,
  Outcome,
  Unit,
  UnitState,
} from '@muster/core';
import { getsRequests, hasLapsed } from '@muster/core/routes';
import type { UnitSpec } from './unit-spec.ts';

interface WithSnapshot {
  readonly snapshot: ClusterSnapshot;
}

interface WithSpecs extends WithSnapshot {
  readonly specs: ReadonlyMap<string, Pick<UnitSpec, 'endsWhenDone'>>;
}

/**
 * Whether the unit should be on a machine. A template never runs, but a loaded template has its
 * file written.
 */
export function isWanted({ name, desiredState }: Unit): boolean {
  if (desiredState === 'launched') return !parseUnitName(name).isTemplate;
  return desiredState === 'loaded';
}

/**
 * What the machine reports about a unit in its current boot, even if that does not answer the
 * current assignment; null: nothing. A report from before a reboot does not count.
 */
export function presentState(
  { snapshot }: WithSnapshot,
  name: string,
  machine: string,
): UnitState | null {
  const state = snapshot.states.get(name)?.get(machine);
  return state?.bootId === snapshot.machines.get(machine)?.bootId ? (state ?? null) : null;
}

/**
 * What the machine reports about a unit since it carried out the current assignment; null: nothing
 * yet.
 */
export function answeringState(
  model: WithSnapshot,
  name: string,
  machine: string,
): UnitState | null {
  const assignment = model.snapshot.assignments.get(name)?.get(machine);
  const state = presentState(model, name, machine);
  if (assignment === undefined || state === null) return null;
  return answers(model, state, assignment) ? state : null;
}

/** A kept copy answers no assignment. In a rolling change it counts as it is until its turn comes. */
function answers({ snapshot }: WithSnapshot, state: UnitState, assignment: Assignment): boolean {
  if (state.kept === undefined) return state.answers >= assignment.modRevision;
  const unit = snapshot.units.get(state.unit);
  return unit !== undefined && waitsForTurn(unit, assignment);
}

/** The condition of a copy since its machine carried out the current assignment. */
export function conditionOn(model: WithSpecs, name: string, machine: string): Condition {
  const state = answeringState(model, name, machine);
  const copy = model.snapshot.assignments.get(name)?.get(machine);
  if (state === null || copy === undefined) return 'changing';
  return conditionOf(state, copy.desiredState, model.specs.get(name));
}

/**
 * The verdict of `Check=` on an active copy, since its machine carried out the current assignment.
 * null: the copy has no check, or is not active.
 */
export function checkStatusOn(
  model: WithSnapshot,
  name: string,
  machine: string,
): CheckState['status'] | null {
  const state = answeringState(model, name, machine);
  const check = state?.check;
  return check === undefined || check.isAdvisory === true || !isActive(state) ? null : check.status;
}

function outcomeOn(model: WithSpecs, name: string, machine: string): Outcome {
  const state = answeringState(model, name, machine);
  const copy = model.snapshot.assignments.get(name)?.get(machine);
  if (state === null || copy === undefined) return 'open';
  return outcomeOf(state, copy, model.specs.get(name));
}

/** Whether a copy has done what its assignment says. A successor is not where it belongs yet. */
export function hasArrived(model: WithSpecs, name: string, machine: string): boolean {
  const role = model.snapshot.assignments.get(name)?.get(machine)?.role;
  return role !== 'successor' && outcomeOn(model, name, machine) === 'done';
}

/** Whether a copy will not arrive by itself, or it is only loaded and its last run has failed. */
export function hasFailedOn(model: WithSpecs, name: string, machine: string): boolean {
  const condition = conditionOn(model, name, machine);
  // `outcomeOf` knows which verdicts of a check count.
  if (condition !== 'unhealthy' && isWrong(condition)) return true;
  return outcomeOn(model, name, machine) === 'failed';
}

/** The verb for a sentence about a copy that has failed. */
export function failureVerb(model: WithSpecs, name: string, machine: string): 'ended' | 'failed' {
  return conditionOn(model, name, machine) === 'ended' ? 'ended' : 'failed';
}

/** Whether a launched copy is down and should be: it has finished, or is not meant to run there. */
export function isAtRest(model: WithSpecs, name: string, machine: string): boolean {
  const state = answeringState(model, name, machine);
  const copy = model.snapshot.assignments.get(name)?.get(machine);
  if (state === null || copy?.desiredState !== 'launched' || !isDown(state)) return false;
  // A job that has succeeded at last is not run again because its earlier attempts were many.
  return outcomeOf({ ...state, flapping: null }, copy, model.specs.get(name)) === 'done';
}

/**
 * Whether a job is over, so that it must not be started on another machine. A skipped one counts:
 * with `ConditionPathExists=!/var/lib/done` it would run again there.
 */
export function hasFinished(model: WithSpecs, name: string, machine: string): boolean {
  return model.specs.get(name)?.endsWhenDone === true && isAtRest(model, name, machine);
}

/** Like `hasFinished`, but also for a job that `RemainAfterExit=yes` keeps active. */
export function isOver(model: WithSpecs, name: string, machine: string): boolean {
  const state = presentState(model, name, machine);
  return (state !== null && activityOf(state) === 'exited') || hasFinished(model, name, machine);
}

/**
 * Whether a copy runs, passes its check, and will go on running: its machine does not have to stop
 * or restart it.
 */
export function isRunning(model: WithSnapshot, name: string, machine: string): boolean {
  const state = presentState(model, name, machine);
  return state !== null && isServing(state) && keepsRunning(model, state);
}

/**
 * Whether a copy fails its check, but proxies send it requests because no copy of its route is up.
 * A copy that starts now would get none before it has passed, so this one must not simply be stopped.
 */
export function servesWhileFailing(model: WithSnapshot, unit: string, machine: string): boolean {
  const state = presentState(model, unit, machine);
  if (state === null || !hasLapsed(state) || !keepsRunning(model, state)) return false;
  return getsRequests(model.snapshot.addresses, { unit, machine });
}

/** Whether clients would lose something if this copy were stopped. */
export function hasClients(model: WithSnapshot, name: string, machine: string): boolean {
  return isRunning(model, name, machine) || servesWhileFailing(model, name, machine);
}

function keepsRunning(model: WithSnapshot, state: UnitState): boolean {
  const assignment = model.snapshot.assignments.get(state.unit)?.get(state.machine);
  if (assignment === undefined || assignment.isLeaving === true) return false;
  return assignment.role === 'released' || answers(model, state, assignment);
}
