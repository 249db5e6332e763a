import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { PlacementRefusal } from '@muster/core/interfaces/explainer';
import { movesUnderWay } from '@muster/core/model/move';
import { latestPinOfData, pinOfDestroyedOwner } from '@muster/core/projects/destroyed-data';
import { previousDataOwners } from '@muster/core/projects/renamed-units';
import { newerPinNotes, noteAgainstPin } from '@muster/core/status/noted-records';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import type { UnitSpec } from '../hosts/unit-spec.ts';
import { refusalBlaming } from './constraint.ts';
import type { Constraint } from './constraint.ts';

/** A sticky unit may only be where its data are, or where a user moves it. */
export const stickyConstraint: Constraint = {
  reject: (unit, { id }, { snapshot }) => {
    const pin = stickyPinOf(snapshot, unit);
    if (pin === id)
      return oldDataRefusal(snapshot, unit.name, id) ?? predecessorRefusal(snapshot, unit.name, id);
    if (pin === null || requestedMoveTarget(snapshot, unit.name, pin) === id) return null;
    return { reason: describeDataLocation(snapshot, unit.name, pin) };
  },
  // A user has given the unit another pin while this machine was absent.
  evict: ({ name, requirements }, { id }, { snapshot }) => {
    const pin = requirements.isSticky ? snapshot.pins.get(name)?.machine : undefined;
    return pin === undefined || pin === id ? null : describeDataLocation(snapshot, name, pin);
  },
};

/** A unit waits for an operator if a machine that returns late says that it has moved away. */
function oldDataRefusal(
  snapshot: ClusterSnapshot,
  name: string,
  machine: string,
): PlacementRefusal | null {
  const note = noteAgainstPin(snapshot, name);
  if (note === null || snapshot.assignments.get(name)?.has(machine) === true) return null;
  return { reason: `its data have moved to ${note.hostname ?? note.machine} since the backup` };
}

/** A renamed unit must wait until the old unit with the same data is destroyed and has stopped. */
function predecessorRefusal(
  snapshot: ClusterSnapshot,
  name: string,
  machine: string,
): PlacementRefusal | null {
  const { units, assignments, states } = snapshot;
  for (const other of previousDataOwners(snapshot, name)) {
    if (units.has(other))
      return refusalBlaming(other, 'has the same data, and has to be destroyed first');
    if ([assignments, states].some((records) => records.get(other)?.has(machine) === true))
      return refusalBlaming(other, 'has the same data, and has still to end');
  }
  return null;
}

/**
 * Returns the machine with the data of a sticky unit, or null if any machine may take the unit. A
 * unit that has just become sticky has no pin record yet, so its assigned machine counts. Without
 * either, as in a new cluster on the same machines, their notes count, or the pin of a
 * destroyed unit with the same data if that is newer.
 */
export function stickyPinOf(snapshot: ClusterSnapshot, unit: UnitSpec): string | null {
  const { name, requirements } = unit;
  if (!requirements.isSticky) return null;
  const stored = snapshot.pins.get(name);
  if (stored !== undefined) return latestPinOfData(snapshot, stored).machine;
  const assigned = [...(snapshot.assignments.get(name)?.values() ?? [])]
    .filter(({ role, hash }) => role === 'holder' && mayHaveWritten(snapshot, unit, hash))
    .map(({ machine }) => machine)
    .sort();
  const note = newerPinNotes(snapshot).get(name);
  const left = pinOfDestroyedOwner(snapshot, name);
  const records = (note?.revision ?? 0) > (left?.modRevision ?? 0) ? [note, left] : [left, note];
  const known = assigned.concat(records.flatMap((each) => each?.machine ?? []));
  return known.find((id) => snapshot.losses.get(id)?.isForgotten !== true) ?? null;
}

/**
 * Whether a sticky unit has to stay where it has run with this file. One that is only now getting
 * its first directory is free to go, as when the same change asks for another kind of machine.
 */
export function mayHaveWritten(snapshot: ClusterSnapshot, unit: UnitSpec, hash: string): boolean {
  if (unit.requirements.stickyOption === true || unit.isPinnedForFollowers) return true;
  const hasData = (file: string): boolean => unitFactsIn(snapshot, unit.name, file).data.length > 0;
  return hasData(hash) || !hasData(unit.hash);
}

/** Returns the machine to which a user moves the unit from this one, or null. */
export function requestedMoveTarget(
  { moves }: ClusterSnapshot,
  name: string,
  machine: string,
): string | null {
  const move = movesUnderWay(moves).find(({ asker, units, from, order }) => {
    return (
      asker.type === 'user' && order === 'stop-first' && from === machine && units.includes(name)
    );
  });
  return move?.to ?? null;
}

export function describeDataLocation(
  { machines, pins }: ClusterSnapshot,
  name: string,
  pin: string,
): string {
  const present = machines.get(pin);
  if (present !== undefined) return `its data are on ${present.hostname}`;
  return `its data are on ${pins.get(name)?.hostname ?? pin}, which is down`;
}
