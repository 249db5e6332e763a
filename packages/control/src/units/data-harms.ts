import {
  currentFactsOf,
  currentFileOf,
  directoryContains,
  publicStatePath,
} from '@muster/core/data/directories';
import type { UnitsWithFiles } from '@muster/core/data/directories';
import { splitDataWarnings } from '@muster/core/data/split-data';
import { holderAssignmentsOf } from '@muster/core/interfaces/cluster-view';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { StickyPinFields } from '@muster/core/model/pin';
import { dataToLeave, localDataMounts } from '@muster/core/options/sticky';
import type { ProjectUnits } from '@muster/core/projects/unit-dependencies';
import { shortList } from '@muster/core/text/first-few';
import { templateOrName } from '@muster/core/unit-file/unit-name';
import type { Harm } from './harms.ts';
import { pinnedMachineName } from '../render/left-data.ts';

/** Returns the machine on which a unit may have written data, or waits to take some over. */
export function dataLocationOf(snapshot: ClusterSnapshot, unit: string): StickyPinFields | null {
  return snapshot.pins.get(unit) ?? holderAssignmentsOf(snapshot, unit)[0] ?? null;
}

/** Whether one of these directories or volumes has the path. */
export function isPathAmong(paths: readonly string[], path: string): boolean {
  return paths.some((each) => directoryContains(publicStatePath(each), path));
}

/** Whether a unit of another template uses the path. Instances have their own data on each machine. */
export function isUsedByOther(all: UnitsWithFiles, unit: string, path: string): boolean {
  return all.units
    .keys()
    .filter((other) => templateOrName(other) !== templateOrName(unit))
    .some((other) => isPathAmong(currentFactsOf(all, other).data, path));
}

/** Finds the changed units whose new file would part them from their data. */
export function leftDataHarms(
  snapshot: ClusterSnapshot,
  after: UnitsWithFiles,
  changed: readonly string[],
): Harm[] {
  return changed.flatMap((unit) => {
    const [was, is] = [currentFactsOf(snapshot, unit), currentFactsOf(after, unit)];
    const old = snapshot.units.has(unit) ? was.dataToKeep : (snapshot.pins.get(unit)?.data ?? []);
    const location = old.length === 0 ? null : dataLocationOf(snapshot, unit);
    if (location === null || was.isGlobal || is.mayLoseData) return [];

    // A unit that gets no other path may only stop sharing one, or have dropped its sandbox.
    const startsEmpty = is.data.some((path) => !isPathAmong(old, path));
    const permitted = localDataMounts(currentFileOf(snapshot, unit), unit)
      .filter(({ option }) => option.startsWith('ReadWrite'))
      .map(({ source }) => source);
    const settled = [...is.data, ...dataToLeave(currentFileOf(after, unit), unit)];
    const left = [...new Set(old)]
      .filter((path) => !isPathAmong(settled, path))
      .filter(
        (path) => startsEmpty || !(permitted.includes(path) || isUsedByOther(after, unit, path)),
      );
    if (left.length === 0) return [];
    const place = `${shortList(left)} on ${pinnedMachineName(snapshot, location)}`;
    const message = `it would no longer use its data in ${place}: keep that name in its file`;
    return { unit, message, consent: `LeaveData=${left.join(' ')}` };
  });
}

/** Finds the instances that would serve one route from separate copies of a directory. */
export function splitDataHarms(snapshot: ClusterSnapshot, after: ProjectUnits): Harm[] {
  const split = splitDataWarnings(launchedUnits(after));
  if (split.size === 0) return [];
  const deployed = new Set(splitDataWarnings(launchedUnits(snapshot)).keys().map(templateOrName));
  return [...split].map(([unit, message]) => ({
    unit,
    message,
    consent: 'Sticky=no',
    isDeployed: deployed.has(templateOrName(unit)),
  }));
}

function launchedUnits({ units, files }: ProjectUnits): UnitsWithFiles {
  return { units: new Map([...units].filter(([, u]) => u.desiredState === 'launched')), files };
}
