import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { isHolder } from '@muster/core/model/assignment';
import type { Assignment } from '@muster/core/model/assignment';
import type { HealthCheckState } from '@muster/core/model/check-state';
import { waitsForTurn } from '@muster/core/model/rolling-update';
import type { Unit } from '@muster/core/model/unit';
import type { UnitState } from '@muster/core/model/unit-state';
import { receivesProxyRequests } from '@muster/core/routes/backends';
import { processActivityOf, isActive, isDown } from '@muster/core/status/activity';
import {
  conditionOf,
  isServing,
  isFailureCondition,
  outcomeOf,
  hasBecomeUnhealthy,
} from '@muster/core/status/condition';
import type { Condition, CopyChangeOutcome } from '@muster/core/status/condition';
import { parseUnitName } from '@muster/core/unit-file/unit-name';
import type { UnitSpec } from './unit-spec.ts';
import type { Host } from './host.ts';

interface WithSnapshot {
  readonly snapshot: ClusterSnapshot;
}

interface WithSpecs extends WithSnapshot {
  readonly specs: ReadonlyMap<string, Pick<UnitSpec, 'endsWhenDone'>>;
}

/** Whether the unit should be on a machine. For a template, that is so only if it is `loaded`. */
export function isWanted({ name, desiredState }: Unit): boolean {
  if (desiredState === 'launched') return !parseUnitName(name).isTemplate;
  return desiredState === 'loaded';
}

/** Whether the unit exists and is not inactive. Unlike `isWanted`, this holds for any template. */
export function isLoadedOrLaunched({ snapshot }: WithSnapshot, name: string): boolean {
  return (snapshot.units.get(name)?.desiredState ?? 'inactive') !== 'inactive';
}

/** Reads the unit's record, because an assignment can differ: a paused trigger's says `loaded`. */
export function isLaunched({ snapshot }: WithSnapshot, name: string): boolean {
  return snapshot.units.get(name)?.desiredState === 'launched';
}

/** Returns the assignment of the machine that runs the unit. A global unit has several. */
export function holderOf({ assignments }: ClusterSnapshot, name: string): Assignment | undefined {
  for (const stored of assignments.get(name)?.values() ?? []) if (isHolder(stored)) return stored;
  return undefined;
}

/** Returns the host of `holderOf`, if that machine is present. */
export function hostOfHolder(
  { snapshot, hosts }: WithSnapshot & { readonly hosts: ReadonlyMap<string, Host> },
  name: string,
): Host | undefined {
  const holder = holderOf(snapshot, name);
  return holder && hosts.get(holder.machine);
}

/**
 * Returns the unit's state as reported in the machine's current boot, or null. The state may be
 * older than the current assignment.
 */
export function reportedState(
  { snapshot }: WithSnapshot,
  name: string,
  machine: string,
): UnitState | null {
  const state = snapshot.states.get(name)?.get(machine);
  return state?.bootId === snapshot.machines.get(machine)?.bootId ? (state ?? null) : null;
}

/** Returns the unit's state if the machine has carried out the current assignment, or else null. */
export function upToDateState(
  model: WithSnapshot,
  name: string,
  machine: string,
): UnitState | null {
  const assignment = model.snapshot.assignments.get(name)?.get(machine);
  const state = reportedState(model, name, machine);
  if (assignment === undefined || state === null) return null;
  return answers(model, state, assignment) ? state : null;
}

/** A copy kept since a restore acknowledges no assignment, so it counts while awaiting a turn. */
function answers({ snapshot }: WithSnapshot, state: UnitState, assignment: Assignment): boolean {
  if (state.kept === undefined) return state.answers >= assignment.modRevision;
  const unit = snapshot.units.get(state.unit);
  return unit !== undefined && waitsForTurn(unit, assignment);
}

/** The condition of a copy since its machine carried out the current assignment. */
export function conditionOn(model: WithSpecs, name: string, machine: string): Condition {
  const state = upToDateState(model, name, machine);
  const copy = model.snapshot.assignments.get(name)?.get(machine);
  if (state === null || copy === undefined) return 'changing';
  return conditionOf(state, copy.desiredState, model.specs.get(name));
}

/**
 * Returns the status of a copy's health check (`Check=`) under its current assignment. Null if the
 * copy is not active, or if it has no check or only an advisory one.
 */
export function healthStatusOn(
  model: WithSnapshot,
  name: string,
  machine: string,
): HealthCheckState['status'] | null {
  const state = upToDateState(model, name, machine);
  const check = state?.check;
  return check === undefined || check.isAdvisory === true || !isActive(state) ? null : check.status;
}

function outcomeOn(model: WithSpecs, name: string, machine: string): CopyChangeOutcome {
  const state = upToDateState(model, name, machine);
  const copy = model.snapshot.assignments.get(name)?.get(machine);
  if (state === null || copy === undefined) return 'open';
  return outcomeOf(state, copy, model.specs.get(name));
}

/** Whether a copy has reached the state that its assignment asks for. A successor never has. */
export function hasReachedDesiredState(model: WithSpecs, name: string, machine: string): boolean {
  const role = model.snapshot.assignments.get(name)?.get(machine)?.role;
  return role !== 'successor' && outcomeOn(model, name, machine) === 'done';
}

/** Whether a copy cannot reach its desired state, or is only loaded and its last run failed. */
export function hasFailedOn(model: WithSpecs, name: string, machine: string): boolean {
  const condition = conditionOn(model, name, machine);
  // An unhealthy copy is left to `outcomeOf`, which knows when a failing check is final.
  if (condition !== 'unhealthy' && isFailureCondition(condition)) return true;
  return outcomeOn(model, name, machine) === 'failed';
}

/** Returns the verb that messages use for a failed copy. */
export function failureVerb(model: WithSpecs, name: string, machine: string): 'ended' | 'failed' {
  return conditionOn(model, name, machine) === 'ended' ? 'ended' : 'failed';
}

/** Whether a launched copy is down for a good reason: it has finished, or was skipped there. */
export function isFinishedOrSkipped(model: WithSpecs, name: string, machine: string): boolean {
  const state = upToDateState(model, name, machine);
  const copy = model.snapshot.assignments.get(name)?.get(machine);
  if (state === null || copy?.desiredState !== 'launched' || !isDown(state)) return false;
  // A job that has succeeded at last is not run again because its earlier attempts were many.
  return outcomeOf({ ...state, flapping: null }, copy, model.specs.get(name)) === 'done';
}

/**
 * Whether a job has finished, so that it must not be started on another machine. A skipped job
 * counts too: with `ConditionPathExists=!/var/lib/done` it would run again elsewhere.
 */
export function hasJobFinished(model: WithSpecs, name: string, machine: string): boolean {
  return model.specs.get(name)?.endsWhenDone === true && isFinishedOrSkipped(model, name, machine);
}

/** Like `hasJobFinished`, but also for a job that `RemainAfterExit=yes` keeps active. */
export function hasJobExited(model: WithSpecs, name: string, machine: string): boolean {
  const state = reportedState(model, name, machine);
  const isExited = state !== null && processActivityOf(state) === 'exited';
  return isExited || hasJobFinished(model, name, machine);
}

/** Whether a copy runs, passes its health check, and has no stop or restart pending. */
export function isRunning(model: WithSnapshot, name: string, machine: string): boolean {
  const state = reportedState(model, name, machine);
  return state !== null && isServing(state) && keepsRunning(model, state);
}

/**
 * Whether a copy is unhealthy but still gets requests, because no copy of its route is healthy. It
 * must not simply be stopped: a new copy would get no requests until it passes its check.
 */
export function servesWhileUnhealthy(model: WithSnapshot, unit: string, machine: string): boolean {
  const state = reportedState(model, unit, machine);
  if (state === null || !hasBecomeUnhealthy(state) || !keepsRunning(model, state)) return false;
  return receivesProxyRequests(model.snapshot.addresses, { unit, machine });
}

/** Whether the copy serves clients, so that stopping it would affect them. */
export function hasClients(model: WithSnapshot, name: string, machine: string): boolean {
  return isRunning(model, name, machine) || servesWhileUnhealthy(model, name, machine);
}

function keepsRunning(model: WithSnapshot, state: UnitState): boolean {
  const assignment = model.snapshot.assignments.get(state.unit)?.get(state.machine);
  if (assignment === undefined || assignment.isLeaving === true) return false;
  return assignment.role === 'released' || answers(model, state, assignment);
}
