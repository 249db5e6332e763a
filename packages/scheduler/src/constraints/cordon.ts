import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { dataOperationHelperPrefix } from '@muster/core/model/data-operation';
import { dataMoveHelperPrefix } from '@muster/core/model/pin';
import type { Constraint } from './constraint.ts';

/**
 * A machine that is cordoned, drained or has lost its address takes no new units. A unit that is
 * already assigned there may stay, and may be started again.
 */
export const cordonConstraint: Constraint = {
  reject: ({ name, confinedIn, requirements }, { id, maintenance, machine }, { snapshot }) => {
    const { lostAddress } = machine;
    if (maintenance === null && lostAddress === undefined) return null;
    // The helper of a move or restore has to reach the data on a drained machine.
    const isHelper =
      name.startsWith(dataOperationHelperPrefix) ||
      (name.startsWith(dataMoveHelperPrefix) && requirements.isGlobal);
    if (isHelper && !confinedIn) return null;
    const { cordon: by, task } = maintenance ?? {};
    const isDrained = task !== undefined;
    if (hasPlace(snapshot, name, id) || isGoingBack(snapshot, name, id)) return null;
    if (isInherited(snapshot, name, id) || hasOldData(snapshot, name, id)) return null;
    if (!isDrained && hasJustFailed(snapshot, name, id)) return null;
    if (lostAddress !== undefined) return { reason: `it no longer has its address ${lostAddress}` };
    if (by !== undefined) {
      const why = by.reason === undefined ? '' : `: ${by.reason}`;
      return { reason: `it is cordoned by ${by.origin.by}${why}` };
    }
    if (task === undefined) return null;
    if (task.type === 'reboot') return { reason: `it is being rebooted for ${task.origin.by}` };
    const being = task.state === 'drained' ? '' : 'being ';
    return { reason: `it is ${being}drained for ${task.origin.by}` };
  },
};

function hasPlace({ assignments }: ClusterSnapshot, name: string, machine: string): boolean {
  const stored = assignments.get(name)?.get(machine);
  return stored !== undefined && stored.isLeaving !== true && stored.role !== 'successor';
}

/** Whether the unit was renamed, and inherits its data on this machine from the old name. */
function isInherited({ pins }: ClusterSnapshot, name: string, machine: string): boolean {
  const pin = pins.get(name);
  return pin?.inheritedFrom !== undefined && pin.machine === machine;
}

/** Whether the unit returns to this machine, because it failed where a user had moved it. */
function isGoingBack({ moves }: ClusterSnapshot, name: string, machine: string): boolean {
  return (moves?.moves ?? []).some(({ units, to, asker, failedOn }) => {
    return asker.type === 'user' && failedOn.length > 0 && to === machine && units.includes(name);
  });
}

/**
 * Whether a move or restore is under way, and the unit had its data on this machine before. Users
 * often cordon a machine and then move its data away, so the cordon must not block the way back.
 */
function hasOldData({ dataOperations }: ClusterSnapshot, name: string, machine: string): boolean {
  return dataOperations.values().some(({ original, result, units }) => {
    return result === undefined && original?.machine === machine && units.includes(name);
  });
}

/** Whether the unit was just evicted from this machine for a failure. It may then come back. */
function hasJustFailed(snapshot: ClusterSnapshot, name: string, machine: string): boolean {
  const all = [...(snapshot.assignments.get(name)?.values() ?? [])];
  if (all.some(({ isLeaving }) => isLeaving !== true)) return false;
  return snapshot.placements.get(name)?.failures?.machines.at(-1) === machine;
}
