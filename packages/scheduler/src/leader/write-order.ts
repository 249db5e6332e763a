import type { PlacementChange } from '@muster/core';

/** So few changes usually fit into one transaction, in which their order does not matter. */
const fewChanges = 30;
/** A machine gets this many units in a row. With more, the other machines would wait for theirs. */
const unitsInARow = 16;

/**
 * Puts the new units of a machine next to each other, so that they arrive in fewer transactions and
 * its agent needs fewer passes. The changes that concern a present machine keep their order, and
 * nothing overtakes a change that does more than give a unit to one machine.
 */
export function writeOrder(changes: readonly PlacementChange[]): readonly PlacementChange[] {
  if (changes.length <= fewChanges) return changes;
  const groups: PlacementChange[][] = [];
  /** machine → its last group */
  const open = new Map<string, PlacementChange[]>();
  for (const [i, change] of changes.entries()) {
    const machine = onlyReceiver(change);
    const group = machine === null ? undefined : open.get(machine);
    // Neighbours for the same machine stay neighbours, because `MachineOf=` may tie them together.
    if (group !== undefined && (group.length < unitsInARow || group.at(-1) === changes[i - 1])) {
      group.push(change);
      continue;
    }
    const begun = [change];
    groups.push(begun);
    if (machine === null) open.clear();
    else open.set(machine, begun);
  }
  return groups.flat();
}

/** Returns the machine that gets the unit anew, if no other present machine is concerned. */
function onlyReceiver(change: PlacementChange): string | null {
  const { assign, withdraw, whileAbsent, lastCordon } = change;
  // Only a change that gives the unit to a new machine compares the last cordon.
  if (lastCordon === undefined) return null;
  const present = [...assign, ...withdraw].filter(
    ({ machine }) => whileAbsent?.includes(machine) !== true,
  );
  return present.length === 1 ? (present[0]?.machine ?? null) : null;
}
