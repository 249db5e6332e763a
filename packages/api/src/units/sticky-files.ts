import { factsOf } from '@muster/core';
import type {
  ClusterSnapshot,
  Home,
  HomeContent,
  UnitFacts,
  UnitRegistry,
  UnitWrite,
} from '@muster/core';
import { olderVersionProblem } from '../http/assert-heeded.ts';
import { HttpError } from '../http/http-error.ts';

/** Names a musterd that, as the leader, would start the unit away from its data. */
export function stickyProblem(snapshot: ClusterSnapshot, name: string): string | null {
  const problem = olderVersionProblem(snapshot, 'sticky');
  return problem === null ? null : `${name} has Sticky=yes, but ${problem}`;
}

/** @param writes - those that bring a new file. Stopping a unit has to work in any cluster. */
export async function assertStickyHeeded(
  registry: UnitRegistry,
  writes: readonly UnitWrite[],
): Promise<void> {
  const sticky = writes.find(({ name, set }) => factsOf(name, set?.file).isSticky);
  if (sticky === undefined) return;
  const problem = stickyProblem((await registry.cluster()).snapshot(), sticky.name);
  if (problem !== null) throw new HttpError(409, 'older-version', problem);
}

export function destroyedDataWarning(snapshot: ClusterSnapshot, home: Home): string {
  return `its data stay on ${homeName(snapshot, home)}, and only a unit of the same name returns to them`;
}

/** Warns if a unit with a home gets a file that lets it go elsewhere. */
export function lostHomeWarnings(
  snapshot: ClusterSnapshot,
  name: string,
  next: Pick<UnitFacts, 'isSticky'>,
): string[] {
  const home = snapshot.homes.get(name);
  if (home === undefined || next.isSticky) return [];
  return [
    `its data are on ${homeName(snapshot, home)}, and without Sticky=yes it may begin empty on another machine`,
  ];
}

export function homeName({ machines }: ClusterSnapshot, home: HomeContent): string {
  return machines.get(home.machine)?.hostname ?? home.hostname ?? home.machine;
}
