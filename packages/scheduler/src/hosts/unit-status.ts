import { parseUnitName } from '@muster/core';
import type { Assignment, ClusterSnapshot, Unit, UnitState } from '@muster/core';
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
 * Whether the unit belongs on the machine of this assignment. It does not if it is leaving, if only
 * a released copy may run on there, or if the machine only prepares for it.
 */
export function isHolder({ role, isLeaving }: Assignment): boolean {
  return role === 'holder' && isLeaving !== true;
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
  return state.answers < assignment.modRevision ? null : state;
}

/**
 * The active states of systemd in which a unit runs. In the last two it reloads its configuration.
 */
const runningStates = ['active', 'reloading', 'refreshing'];

/**
 * Whether a unit has done what its assignment says: it is loaded, it runs, or it has finished its
 * work. A service that should stay up and has exited with status 0 has not arrived.
 */
export function hasArrived(model: WithSpecs, name: string, machine: string): boolean {
  const state = answeringState(model, name, machine);
  if (state === null || state.problem !== null) return false;
  if (model.snapshot.assignments.get(name)?.get(machine)?.role === 'successor') return false;
  const desired = model.snapshot.assignments.get(name)?.get(machine)?.desiredState;
  if (desired === 'loaded' || runningStates.includes(state.activeState)) return true;
  return hasEndedWell(model, name, machine);
}

/**
 * Whether a copy runs and will go on running: its machine does not have to stop or restart it.
 */
export function isRunning(model: WithSnapshot, name: string, machine: string): boolean {
  const state = presentState(model, name, machine);
  if (state === null || !runningStates.includes(state.activeState)) return false;
  const assignment = model.snapshot.assignments.get(name)?.get(machine);
  if (assignment === undefined || assignment.isLeaving === true) return false;
  return assignment.role === 'released' || state.answers >= assignment.modRevision;
}

/** Whether the machine reports that the copy runs, whatever its assignment says by now. */
export function isActive(model: WithSnapshot, name: string, machine: string): boolean {
  return runningStates.includes(presentState(model, name, machine)?.activeState ?? '');
}

/** Whether the unit has finished its work on this machine, like a oneshot. */
export function hasEndedWell(model: WithSpecs, name: string, machine: string): boolean {
  const state = answeringState(model, name, machine);
  return state !== null && hasSucceeded(state) && model.specs.get(name)?.endsWhenDone === true;
}

/**
 * Why a unit will not come up on a machine by itself. `ended`: it should stay up, but has ended
 * successfully. null: it is up, or may still come up.
 */
export function arrivalFailure(
  model: WithSpecs,
  name: string,
  machine: string,
): 'failed' | 'ended' | null {
  if (hasFailed(model, name, machine)) return 'failed';
  const state = answeringState(model, name, machine);
  if (state === null || !hasSucceeded(state)) return null;
  return hasArrived(model, name, machine) ? null : 'ended';
}

/**
 * Whether the agent could not carry out the assignment, or a launched unit is down and did not end
 * successfully.
 */
export function hasFailed(model: WithSnapshot, name: string, machine: string): boolean {
  const state = answeringState(model, name, machine);
  if (state === null) return false;
  if (state.problem !== null || state.activeState === 'failed') return true;
  const isEnded = state.activeState === 'inactive' && state.result !== null;
  const desired = model.snapshot.assignments.get(name)?.get(machine)?.desiredState;
  return isEnded && desired !== 'loaded' && !hasSucceeded(state);
}

function hasSucceeded({ activeState, result }: UnitState): boolean {
  return activeState === 'inactive' && result === 'success';
}
