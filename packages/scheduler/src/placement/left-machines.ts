import { dataRestoreHelperPrefix } from '@muster/core/data/backup-job';
import { currentFileOf } from '@muster/core/data/directories';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Placement } from '@muster/core/model/assignment';
import { dataMoveHelperPrefix } from '@muster/core/model/pin';
import { unitFactsIn } from '@muster/core/unit-facts/unit-facts';
import { optionValues } from '@muster/core/unit-file/parser';

const maxLeft = 4;

/** Computes `Placement.left`, the last machines that the unit ran on. Successors never ran it. */
export function nextMachineHistory(
  stored: Placement | undefined,
  next: Placement['machines'],
): Placement['left'] {
  if (stored === undefined) return undefined;
  const runsOn = (machines: Placement['machines']): string[] =>
    machines.filter(({ role }) => role !== 'successor').map(({ machine }) => machine);
  const staying = new Set(runsOn(next));
  const earlier = stored.left ?? [];
  // A unit that returns to its data no longer lacks them, wherever it has been in between.
  const home = earlier.findIndex(({ machine, data }) => data && staying.has(machine));
  const kept = earlier.map((entry, i) => (home >= 0 && i > home ? withoutData(entry) : entry));
  const left = [...kept, ...runsOn(stored.machines).map((machine) => ({ machine }))]
    .filter(({ machine }) => !staying.has(machine))
    .slice(-maxLeft);
  return left.length === 0 ? undefined : left;
}

/** Notes the data that a unit leaves on its machine now, unless a move or restore brings them along. */
export function withLeftData(
  snapshot: ClusterSnapshot,
  unit: string,
  left: Placement['left'],
): Placement['left'] {
  const noted = left?.map((entry) => {
    const copy = snapshot.assignments.get(unit)?.get(entry.machine);
    if (copy === undefined || copy.role === 'successor') return entry;
    const { isGlobal, dataToKeep: paths } = unitFactsIn(snapshot, unit, copy.hash);
    if (isGlobal || paths.length === 0) return entry;
    const pin = snapshot.pins.get(unit);
    const pinned = pin?.machine === entry.machine ? pin.hostname : undefined;
    const hostname = snapshot.machines.get(entry.machine)?.hostname ?? pinned;
    return { ...entry, data: { paths, ...(hostname !== undefined && { hostname }) } };
  });
  if (!noted?.some(({ data }) => data) || !getsItsData(snapshot, unit)) return noted;
  return noted.map(withoutData);
}

function withoutData({ data: _data, ...entry }: NonNullable<Placement['left']>[number]) {
  return entry;
}

/** Whether a move with data or the restore of a snapshot is under way, in the leader or in musterctl. */
function getsItsData(snapshot: ClusterSnapshot, unit: string): boolean {
  const operation = [...snapshot.dataOperations.values()].find(
    ({ units, result }) => result === undefined && units.includes(unit),
  );
  if (operation !== undefined) return operation.snapshot !== 'empty';
  return [...snapshot.units.keys()]
    .filter(
      (name) => name.startsWith(dataMoveHelperPrefix) || name.startsWith(dataRestoreHelperPrefix),
    )
    .map((name) => currentFileOf(snapshot, name))
    .some(
      (file) =>
        file.options.some(({ value }) => value === unit) &&
        !optionValues(file, 'X-Restore', 'Snapshot').includes('empty'),
    );
}

/** Returns the machines and roles of these copies, in the order in which a placement stores them. */
export function placementMachines(copies: Placement['machines']): Placement['machines'] {
  const machines = copies.map(({ machine, role }) => ({ machine, role }));
  return machines.sort((a, b) => (a.machine < b.machine ? -1 : 1));
}
