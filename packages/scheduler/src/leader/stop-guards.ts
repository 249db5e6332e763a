import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { PlacementChange } from '@muster/core/interfaces/leadership';
import type { Assignment } from '@muster/core/model/assignment';
import type { StopGuard } from '@muster/core/model/stop-guard';
import { templateOf } from '@muster/core/unit-file/unit-name';
import { isLoadedOrLaunched, isRunning } from '../hosts/unit-status.ts';
import type { Model } from '../model/model.ts';

/** A copy takes two of the 128 compares of a transaction, and half of them are left for its writes. */
const maxCopies = 30;

/**
 * Guards a write by the copies that it stops because they are down, and by those that it leaves up.
 * @param units - the units whose copies were considered, the most important first
 */
export function stopGuard(
  snapshot: ClusterSnapshot,
  units: Iterable<string>,
  isStopped: (copy: Assignment) => boolean,
): StopGuard {
  const copies = Iterator.from(units)
    .flatMap((unit) => snapshot.assignments.get(unit)?.values() ?? [])
    .filter((copy) => isStopped(copy) !== isRunning({ snapshot }, copy.unit, copy.machine))
    .take(maxCopies)
    .map(({ unit, machine }) => ({
      unit,
      machine,
      stateRevision: snapshot.states.get(unit)?.get(machine)?.modRevision ?? 0,
      placementRevision: snapshot.placements.get(unit)?.modRevision ?? 0,
    }));
  return { copies: [...copies], lastCordon: snapshot.lastCordon };
}

/** Returns the instances of the unit's template, or the unit alone. */
export function budgetGroupOf({ instances }: Model, unit: string): Iterable<string> {
  return instances.get(templateOf(unit) ?? '') ?? [unit];
}

/** Adds a guard to each change that stops a copy. The model must be the one of the plan. */
export function guardStops(model: Model, changes: readonly PlacementChange[]): PlacementChange[] {
  const { snapshot } = model;
  const changing = new Set(changes.map(({ unit }) => unit));
  const staying = new Map<string, StopGuard['copies']>();
  return changes.map((change) => {
    const { unit } = change;
    const stopped = stoppedCopies(snapshot, change);
    if (stopped.size === 0) return change;
    const own = stopGuard(snapshot, [unit], (copy) => stopped.has(copy));
    // A released copy depends only on its successor.
    if (stopped.values().every(({ role }) => role === 'released')) return { ...change, guard: own };
    const others = staying.getOrInsertComputed(templateOf(unit) ?? unit, () => {
      const group = new Set(budgetGroupOf(model, unit)).difference(changing);
      return stopGuard(snapshot, group, () => false).copies;
    });
    const copies = [...own.copies, ...others].slice(0, maxCopies);
    return { ...change, guard: { ...own, copies } };
  });
}

/** Returns the copies that the change stops or restarts, unless a user wants that in any state. */
function stoppedCopies(snapshot: ClusterSnapshot, change: PlacementChange): Set<Assignment> {
  const { unit, assign, withdraw } = change;
  if (!isLoadedOrLaunched({ snapshot }, unit)) return new Set();
  const isRolling = snapshot.units.get(unit)?.rolling !== undefined;
  const copyOn = (machine: string) => snapshot.assignments.get(unit)?.get(machine) ?? [];
  const interrupted = assign.filter((next) => {
    const stored = snapshot.assignments.get(unit)?.get(next.machine);
    if (next.isLeaving === true || next.credentialRevision !== stored?.credentialRevision)
      return true;
    if (next.restartOf !== undefined && next.restartOf !== stored?.restartOf) return true;
    return isRolling && (next.hash !== stored?.hash || next.restarts !== stored.restarts);
  });
  return new Set(
    [...interrupted, ...withdraw]
      .flatMap(({ machine }) => (snapshot.machines.has(machine) ? copyOn(machine) : []))
      .filter(({ role, isLeaving }) => role !== 'successor' && isLeaving !== true),
  );
}

/** Whether the snapshot already shows a reason why etcd refuses the guarded write. */
export function isGuardOutdated(
  { states, lastCordon }: ClusterSnapshot,
  guard?: StopGuard,
): boolean {
  if (guard === undefined) return false;
  const hasChanged = guard.copies.some(
    ({ unit, machine, stateRevision }) =>
      (states.get(unit)?.get(machine)?.modRevision ?? 0) !== stateRevision,
  );
  return hasChanged || lastCordon !== guard.lastCordon;
}
