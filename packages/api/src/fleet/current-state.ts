import { isDown } from '@muster/core';
import type { DesiredState } from '@muster/core';
import { currentHolders, isStateForAssignment } from '../render/current-state.ts';
import type { UnitRecords } from '../render/current-state.ts';

/**
 * Returns the `currentState` of fleet's API. It is `inactive` until a machine has reported the
 * unit. While a machine carries out a change, the previous state stays. With `inactive` clients
 * would assume that no machine has the unit, and refuse to stop it.
 */
export function fleetCurrentState(records: UnitRecords): DesiredState {
  for (const assignment of currentHolders(records)) {
    const state = records.states.get(assignment.machine);
    if (state === undefined || state.answers < records.unit.createRevision) continue;
    if (isStateForAssignment(state, assignment)) return assignment.desiredState;
    return isDown(state) ? 'loaded' : 'launched';
  }
  return 'inactive';
}
