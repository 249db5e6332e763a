import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { StickyPin, StickyPinFields } from '@muster/core/model/pin';
import type { UnitFacts } from '@muster/core/unit-facts/unit-facts';

export function destroyedDataWarning(snapshot: ClusterSnapshot, pin: StickyPin): string {
  return `its data stay on ${pinnedMachineName(snapshot, pin)}, and only a unit of the same name returns to them`;
}

/** Warns if a sticky unit's new file lacks `Sticky=yes`, so that it could leave its data. */
export function stickyRemovedWarnings(
  snapshot: ClusterSnapshot,
  name: string,
  next: Pick<UnitFacts, 'isSticky'>,
): string[] {
  const pin = snapshot.pins.get(name);
  if (pin === undefined || next.isSticky) return [];
  return [
    `its data are on ${pinnedMachineName(snapshot, pin)}, and without Sticky=yes it may begin empty on another machine`,
  ];
}

export function pinnedMachineName({ machines }: ClusterSnapshot, pin: StickyPinFields): string {
  return machines.get(pin.machine)?.hostname ?? pin.hostname ?? pin.machine;
}
