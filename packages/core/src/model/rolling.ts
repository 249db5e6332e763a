import type { Assignment } from './assignment.ts';
import type { Unit } from './unit.ts';

/** Whether the copy still waits for its turn in a rolling change, and so is not updated yet. */
export function waitsForTurn(unit: Unit, { hash, restarts }: Assignment): boolean {
  if (unit.rolling === undefined) return false;
  // A restart of all copies raises the shared counter above that of every machine. Restarts on
  // single machines do not wait for a turn.
  return hash !== unit.hash || restarts < unit.restarts;
}
