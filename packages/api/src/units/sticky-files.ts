import type { ClusterSnapshot, StickyHome, StickyHomeFields, UnitFacts } from '@muster/core';

export function destroyedDataWarning(snapshot: ClusterSnapshot, home: StickyHome): string {
  return `its data stay on ${homeMachineName(snapshot, home)}, and only a unit of the same name returns to them`;
}

/** Warns if a sticky unit's new file lacks `Sticky=yes`, so that it could leave its data. */
export function stickyRemovedWarnings(
  snapshot: ClusterSnapshot,
  name: string,
  next: Pick<UnitFacts, 'isSticky'>,
): string[] {
  const home = snapshot.homes.get(name);
  if (home === undefined || next.isSticky) return [];
  return [
    `its data are on ${homeMachineName(snapshot, home)}, and without Sticky=yes it may begin empty on another machine`,
  ];
}

export function homeMachineName({ machines }: ClusterSnapshot, home: StickyHomeFields): string {
  return machines.get(home.machine)?.hostname ?? home.hostname ?? home.machine;
}
