import { parseMachineOf } from '../options/machine-of.ts';
import { stateDirectoriesOf } from '../options/sticky.ts';
import { podmanVolumePath } from '../quadlet/mounts.ts';
import { quadletTypeIn } from '../quadlet/stored-text.ts';
import { unitFactsIn } from '../unit-facts/unit-facts.ts';
import type { UnitFacts } from '../unit-facts/unit-facts.ts';
import { usesRootsPodman } from '../unit-file/named-credentials.ts';
import { tryParseUnitFile } from '../unit-file/parser.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import { withoutSurgePrefix } from '../unit-file/surge-name.ts';
import { parseUnitName } from '../unit-file/unit-name.ts';

/** The units of a cluster or of a revision, and their files by hash. */
export interface UnitsWithFiles {
  readonly units: ReadonlyMap<string, { readonly hash: string }>;
  readonly files: ReadonlyMap<string, string>;
}

export function currentFileOf({ units, files }: UnitsWithFiles, name: string): UnitFile {
  return tryParseUnitFile(files.get(units.get(name)?.hash ?? '') ?? null) ?? { options: [] };
}

export function currentFactsOf(all: UnitsWithFiles, name: string): UnitFacts {
  return unitFactsIn(all, name, all.units.get(name)?.hash ?? '');
}

/** Returns the paths of a unit's state directories and named volumes. */
export function dataDirectoriesOf(all: UnitsWithFiles, name: string): string[] {
  const volumes = podmanVolumesOf(all, name).map(podmanVolumePath);
  return [...stateDirectoriesOf(currentFileOf(all, name), name), ...volumes];
}

/** Returns a unit's named volumes, unless they may be in another store than that of root's podman. */
export function podmanVolumesOf(all: UnitsWithFiles, name: string): string[] {
  const file = currentFileOf(all, name);
  if (quadletTypeIn(file) === null || !usesRootsPodman(file)) return [];
  return currentFactsOf(all, name).data.filter((source) => /^\w[\w.-]*$/.test(source));
}

export function outermostPaths(paths: readonly string[]): string[] {
  const unique = [...new Set(paths)].sort();
  return unique.filter(
    (path) => !unique.some((other) => other !== path && directoryContains(other, path)),
  );
}

/** With `DynamicUser=yes`, a state directory has a second name below /var/lib/private. */
export function publicStatePath(path: string): string {
  return path.replace(/^\/var\/lib\/private\//, '/var/lib/');
}

export function directoryContains(directory: string, path: string): boolean {
  return `${publicStatePath(path)}/`.startsWith(`${directory}/`);
}

/** Returns the data of these units that lie outside the directories. `Sticky=no` exempts a unit. */
export function dataOutside(
  all: UnitsWithFiles,
  names: readonly string[],
  directories: readonly string[],
): string[] {
  const paths = names.flatMap((name) => {
    const volumes = podmanVolumesOf(all, name);
    const { dataToKeep } = currentFactsOf(all, name);
    return dataToKeep.map((each) => (volumes.includes(each) ? podmanVolumePath(each) : each));
  });
  return [...new Set(paths)].filter((path) => !directories.some((d) => directoryContains(d, path)));
}

/** Returns the pairs of units that `MachineOf=` keeps on one machine. */
export function machineOfTies(all: UnitsWithFiles): (readonly [follower: string, peer: string])[] {
  const names = [...all.units.keys()].filter(
    (each) => !parseUnitName(each).isTemplate && withoutSurgePrefix(each) === each,
  );
  return names.flatMap((follower) =>
    currentFactsOf(all, follower)
      .machineOf.map(parseMachineOf)
      .flatMap((peer) =>
        peer.type === 'name' ? peer.name : names.filter((each) => peer.glob.matches(each)),
      )
      .filter((peer) => all.units.has(peer) && !currentFactsOf(all, peer).isGlobal)
      .map((peer) => [follower, peer] as const),
  );
}

/** Returns a unit and all that `MachineOf=` ties to it in either direction, sorted by name. */
export function unitsTiedTo(all: UnitsWithFiles, name: string): string[] {
  const ties = machineOfTies(all);
  const group = new Set([name]);
  // The loop also visits the members that it adds.
  for (const member of group)
    for (const tied of ties.filter((tie) => tie.includes(member)).flat()) group.add(tied);
  return [...group].sort();
}
