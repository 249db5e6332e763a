import { currentHolderAssignments, isStateUpToDate } from '@muster/control/render/current-state';
import type { UnitWithCopies } from '@muster/control/render/current-state';
import type { DesiredState } from '@muster/core/model/unit';
import { isDown } from '@muster/core/status/activity';

/**
 * Returns the `currentState` of fleet's API. It is `inactive` until a machine has reported the
 * unit. While a machine carries out a change, the previous state stays. With `inactive` clients
 * would assume that no machine has the unit, and refuse to stop it.
 */
export function fleetCurrentState(records: UnitWithCopies): DesiredState {
  for (const assignment of currentHolderAssignments(records)) {
    const state = records.states.get(assignment.machine);
    if (state === undefined || state.answers < records.unit.createRevision) continue;
    if (isStateUpToDate(state, assignment)) return assignment.desiredState;
    return isDown(state) ? 'loaded' : 'launched';
  }
  return 'inactive';
}
