import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import { isUpgraded } from '../model/releases.ts';
import { isBackupTurnedOff } from '../options/backup.ts';
import { isPlainDataPath } from '../options/disk-max.ts';
import { templateOf } from '../unit-file/unit-name.ts';
import {
  currentFactsOf,
  currentFileOf,
  dataDirectoriesOf,
  outermostPaths,
  unitsTiedTo,
} from './directories.ts';
import type { UnitsWithFiles } from './directories.ts';

/** Whether a unit has a pin, or gets one when it is placed. A pin outlasts `Sticky=no` until then. */
export function hasOrGetsPin(snapshot: ClusterSnapshot, name: string): boolean {
  const facts = currentFactsOf(snapshot, name);
  const pin = snapshot.pins.get(name);
  if (pin !== undefined) return !facts.mayLoseData || pin.isForFollowers === true;
  return facts.isSticky && (isUpgraded(snapshot) || facts.requirements.stickyOption === true);
}

/** Returns the directories without which a unit does not start again, if it has this file. */
export function requiredDirectoriesOf(
  snapshot: ClusterSnapshot,
  name: string,
  hash: string,
): string[] {
  const all = { units: new Map([[name, { hash }]]), files: snapshot.files };
  if (!needsItsData(snapshot, name, all)) return [];
  return outermostPaths(dataDirectoriesOf(all, name).filter(isPlainDataPath));
}

/**
 * Returns the pinned units that wait for `data restore` if their machine is lost, even after
 * `machine forget`. The units that `MachineOf=` ties to them wait too.
 */
export function unitsBoundToData(snapshot: ClusterSnapshot, machine: string): string[] {
  return [...snapshot.pins.values()]
    .filter((pin) => pin.machine === machine)
    .map(({ unit }) => unit)
    .filter(
      (unit) =>
        currentFactsOf(snapshot, unit).backup !== null ||
        (needsItsData(snapshot, unit) && mayHaveRun(snapshot, unit, machine)),
    )
    .sort();
}

/** A replica gets its data from its peers, and the data of a preview are disposable. */
function needsItsData(
  snapshot: ClusterSnapshot,
  name: string,
  all: UnitsWithFiles = snapshot,
): boolean {
  const facts = currentFactsOf(all, name);
  if (!isUpgraded(snapshot) || facts.isGlobal || facts.mayLoseData) return false;
  // A service that is pinned for its own sake writes to paths that its file does not name.
  const pin = snapshot.units.has(name) ? snapshot.pins.get(name) : undefined;
  const hasUnnamedData = name.endsWith('.service') && pin !== undefined && !pin.isForFollowers;
  if (facts.data.length === 0 && !hasUnnamedData) return false;
  const isReplica = templateOf(name) !== null && isBackupTurnedOff(currentFileOf(all, name));
  const project = snapshot.units.get(name)?.project?.name ?? '';
  return !isReplica && snapshot.limits.get(project)?.pool === undefined;
}

/**
 * False only if nothing is launched, and the machine has found none of the unit's directories. Its
 * report proves that only while it has the assignment, because `machine forget` removes both.
 */
function mayHaveRun(snapshot: ClusterSnapshot, name: string, machine: string): boolean {
  const { units, assignments, machineData } = snapshot;
  if (assignments.get(name)?.has(machine) !== true) return true;
  const reported = dataDirectoriesOf(snapshot, name).filter(isPlainDataPath);
  if (reported.length === 0 || currentFactsOf(snapshot, name).data.length > reported.length)
    return true;

  const tied = unitsTiedTo(snapshot, name);
  const { directories = [], filled = [] } = machineData.get(machine) ?? {};
  return (
    tied.some((unit) => units.get(unit)?.desiredState === 'launched') ||
    [...directories, ...filled].some(({ unit }) => tied.includes(unit))
  );
}

export function emptyStartCommand(unit: string): string {
  return `musterctl data restore --empty ${unit}`;
}
