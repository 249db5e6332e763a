import { holderAssignmentsOf } from '@muster/core/interfaces/cluster-view';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { PlacementPreview } from '@muster/core/interfaces/explainer';
import type { StickyPinFields } from '@muster/core/model/pin';
import type { LeftDataBody } from '@muster/protocol/bodies';

export function pinnedMachineName({ machines }: ClusterSnapshot, pin: StickyPinFields): string {
  return machines.get(pin.machine)?.hostname ?? pin.hostname ?? pin.machine;
}

export function destroyedDataWarning(snapshot: ClusterSnapshot, pin: StickyPinFields): string {
  return `its data stay on ${pinnedMachineName(snapshot, pin)}, and only a unit with the same name or directory returns to them`;
}

/** Warns if a stateful unit has to leave its machine, because no other machine can take it then. */
export function evictionWarning(snapshot: ClusterSnapshot, unit: string): string | null {
  const pin = snapshot.pins.get(unit);
  if (pin === undefined || holderAssignmentsOf(snapshot, unit).length === 0) return null;
  const data = pin.isForFollowers ? 'the data of units that follow it' : 'its data';
  return `it stops, because it has to stay with ${data} on ${pinnedMachineName(snapshot, pin)}`;
}

/** Adds a warning to the stateful units that stop because of changes to others. */
export function withEvictionWarnings(
  snapshot: ClusterSnapshot,
  others: PlacementPreview['others'],
): PlacementPreview['others'] {
  return others.map((other) => {
    const stops = other.leaves.length > 0 && other.takes.length === 0;
    const warning = stops && evictionWarning(snapshot, other.unit);
    return warning ? { ...other, reason: `${other.reason}; warning: ${warning}` } : other;
  });
}

/** Lists the data that placed units have left on other machines. */
export function renderLeftData(snapshot: ClusterSnapshot, now: number): LeftDataBody {
  const entries = [...snapshot.placements.values()].flatMap(({ unit, machines, left = [] }) => {
    const holder = machines.find(({ role }) => role === 'holder')?.machine;
    if (holder === undefined || snapshot.states.get(unit)?.get(holder)?.awaitsData) return [];
    return left.flatMap(({ machine, at = now, data }) => {
      if (data === undefined) return [];
      return { unit, machine, at, hostname: data.hostname ?? null, paths: data.paths };
    });
  });
  return { revision: snapshot.revision, entries };
}
