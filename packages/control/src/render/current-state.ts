import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { StoredUnitDetail } from '@muster/core/interfaces/unit-registry';
import { isHolder } from '@muster/core/model/assignment';
import type { Assignment } from '@muster/core/model/assignment';
import type { DesiredState, Unit } from '@muster/core/model/unit';
import type { UnitState } from '@muster/core/model/unit-state';

/** A unit with its assignments and states at one revision. The keys are machine ids. */
export interface UnitWithCopies {
  readonly unit: Unit;
  readonly assignments: ReadonlyMap<string, Assignment>;
  readonly states: ReadonlyMap<string, UnitState>;
}

/**
 * Whether the machine reported this state after it carried out the assignment. An older state says
 * nothing about the assignment.
 */
export function isStateUpToDate(
  state: UnitState | undefined,
  assignment: Assignment,
): state is UnitState {
  return state !== undefined && state.answers >= assignment.modRevision;
}

/**
 * Returns the assignments of the machines that are to run the unit. Assignments from before the
 * unit was destroyed and created again do not count.
 */
export function currentHolderAssignments({ unit, assignments }: UnitWithCopies): Assignment[] {
  return [...assignments.values()].filter(
    (each) => isHolder(each) && each.incarnation === unit.createRevision,
  );
}

/**
 * Derives a unit's current state from the machines' reports. It is `inactive` if no machine has the
 * unit or has reported yet. With several reports, as for a global unit, the lowest counts.
 */
export function deriveCurrentState(records: UnitWithCopies): DesiredState {
  let current: DesiredState = 'inactive';
  for (const assignment of currentHolderAssignments(records)) {
    if (!isStateUpToDate(records.states.get(assignment.machine), assignment)) continue;
    if (assignment.desiredState === 'loaded') return 'loaded';
    current = 'launched';
  }
  return current;
}

/** Converts a unit that was read directly from etcd into `UnitWithCopies`. */
export function unitWithCopiesOfDetail({
  unit,
  assignments,
  states,
}: StoredUnitDetail): UnitWithCopies {
  return {
    unit,
    assignments: new Map(assignments.map((each) => [each.machine, each])),
    states: new Map(states.map((state) => [state.machine, state])),
  };
}

export function unitWithCopiesIn(snapshot: ClusterSnapshot, unit: Unit): UnitWithCopies {
  const assignments = snapshot.assignments.get(unit.name) ?? none;
  return { unit, assignments, states: snapshot.states.get(unit.name) ?? none };
}

const none: ReadonlyMap<string, never> = new Map<string, never>();
