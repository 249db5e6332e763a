import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import type { Revision } from '../model/unit.ts';
import type { KeptCopy } from '../recovery/kept.ts';

type Records = Pick<ClusterSnapshot, 'states' | 'machines'>;

/** Returns the kept copies of a unit on present machines that have not rebooted since. */
export function keptCopiesOf({ states, machines }: Records, unit: string): KeptCopy[] {
  return [...(states.get(unit)?.values() ?? [])].filter(
    (state): state is KeptCopy =>
      state.kept !== undefined && state.bootId === machines.get(state.machine)?.bootId,
  );
}

/** Returns all kept copies, sorted by unit. */
export function keptCopies(snapshot: Records): KeptCopy[] {
  const copies = [...snapshot.states.keys()].flatMap((unit) => keptCopiesOf(snapshot, unit));
  return copies.sort((a, b) => a.unit.localeCompare(b.unit) || (a.machine < b.machine ? -1 : 1));
}

/** Whether the kept copy has been released, although its machine still reports it as kept. */
export function isKeptCopyReleased(
  { releases }: Pick<ClusterSnapshot, 'releases'>,
  { unit, machine, kept }: KeptCopy,
): boolean {
  return (releases.get(unit)?.get(machine)?.modRevision ?? 0) > kept.acceptedAt;
}

/** Whether a kept copy postpones an order to destroy the unit that comes from the backup. */
export function keptCopyBlocksDestroy(
  snapshot: Records & Pick<ClusterSnapshot, 'releases'>,
  unit: string,
  orderedAt: Revision,
): boolean {
  return keptCopiesOf(snapshot, unit).some(
    (copy) => orderedAt <= copy.kept.acceptedAt && !isKeptCopyReleased(snapshot, copy),
  );
}

/**
 * Returns how the cluster's record of a unit differs from a kept copy. Null if it does not.
 * - `unknown`: the cluster has no such unit.
 * - `other-text`: it has another unit file.
 * - `stopped`: it has the unit stopped, or on no machine.
 */
export function keptCopyDifference(
  { units }: Pick<ClusterSnapshot, 'units'>,
  copy: KeptCopy,
): 'unknown' | 'other-text' | 'stopped' | null {
  const unit = units.get(copy.unit);
  if (unit === undefined) return 'unknown';
  if (unit.hash !== copy.hash) return 'other-text';
  const isWanted = unit.desiredState === 'launched' || unit.desiredState === copy.kept.desiredState;
  return isWanted ? null : 'stopped';
}
