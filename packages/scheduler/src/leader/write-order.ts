import type { PlacementChange } from '@muster/core/interfaces/leadership';

/** Up to this many changes usually fit into one transaction, so their order does not matter. */
const fewChanges = 30;
/** The most units that one machine gets in a row. More would delay the other machines. */
const unitsInARow = 16;

/**
 * Groups the new units of each machine, so that they arrive in fewer transactions and its agent
 * needs fewer passes. The changes that concern one present machine keep their order. Only a
 * failover overtakes a change that does more than give a unit to one machine.
 */
export function orderChangesForCommit(
  planned: readonly PlacementChange[],
): readonly PlacementChange[] {
  if (planned.length <= fewChanges) return planned;
  const changes = withFailoverFirst(planned);
  const groups: PlacementChange[][] = [];
  /** Maps each machine to its latest group. */
  const open = new Map<string, PlacementChange[]>();
  for (const [i, change] of changes.entries()) {
    // New units stay behind a failover instead of joining its groups.
    if (change.whileAbsent === undefined && changes[i - 1]?.whileAbsent !== undefined) open.clear();
    const machine = onlyReceiver(change);
    const group = machine === null ? undefined : open.get(machine);
    // Adjacent changes for one machine stay together, because `MachineOf=` may tie their units.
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

/** Moves the changes of destroyed units behind a failover, unless it needs their machines. */
function withFailoverFirst(changes: readonly PlacementChange[]): readonly PlacementChange[] {
  const end = changes.findLastIndex(({ whileAbsent }) => whileAbsent !== undefined) + 1;
  const head = changes.slice(0, end);
  const machinesOf = ({ assign, withdraw }: PlacementChange): string[] =>
    [...assign, ...withdraw].map(({ machine }) => machine);
  const isDestroyed = ({ unitRevision, whileAbsent }: PlacementChange): boolean =>
    unitRevision === 0 && whileAbsent === undefined;
  const needed = new Set(head.filter((change) => !isDestroyed(change)).flatMap(machinesOf));
  const mayWait = (change: PlacementChange): boolean =>
    isDestroyed(change) && !machinesOf(change).some((machine) => needed.has(machine));
  const first = head.filter((change) => !mayWait(change));
  return [...first, ...head.filter(mayWait), ...changes.slice(end)];
}

/** Returns the machine that newly gets the unit, unless another present machine is affected. */
function onlyReceiver(change: PlacementChange): string | null {
  const { assign, withdraw, whileAbsent, lastCordon } = change;
  // `lastCordon` is set only in a change that gives the unit to a new machine.
  if (lastCordon === undefined) return null;
  const present = [...assign, ...withdraw].filter(
    ({ machine }) => whileAbsent?.includes(machine) !== true,
  );
  return present.length === 1 ? (present[0]?.machine ?? null) : null;
}
