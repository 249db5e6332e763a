import type { Cluster, Machine } from './cluster.ts';
import { naturalOrder } from './text.ts';

interface MachineGroup {
  /** A heading such as `region ams`. It is empty if the machines are not grouped. */
  readonly label: string;
  readonly machines: readonly Machine[];
}

/** Groups machines by `zone`, `region` or `rack`, whichever first has several values. */
export function groupMachinesByLocation(machines: readonly Machine[]): MachineGroup[] {
  for (const key of ['zone', 'region', 'rack']) {
    const groups = Map.groupBy(machines, ({ known }) => known?.metadata[key] ?? '');
    if (groups.size - Number(groups.has('')) < 2) continue;
    return [...groups]
      .sort(([a], [b]) => Number(a === '') - Number(b === '') || naturalOrder(a, b))
      .map(([value, members]) => ({ label: `${key} ${value || 'unknown'}`, machines: members }));
  }
  return [{ label: '', machines }];
}

/** With more units than this, the overview shows squares instead of names. */
const maxNamedUnits = 600;

/** Chooses the overview's level of detail. Absent machines count too, so that it does not flip. */
export function chooseDetailLevel({ machines, units }: Cluster): 'names' | 'squares' | 'cells' {
  if (machines.size > 200) return 'cells';
  return machines.size > 12 || units.size > maxNamedUnits ? 'squares' : 'names';
}

/** The gap between areas and the height of their labels, in pixels. They match picture.css. */
const areaGap = 16;
const labelHeight = 26;
const smallestCell = 14;

/** Finds the largest cell size in pixels at which all areas fit, and the areas per row. */
export function fitMachineCells(
  areas: readonly MachineGroup[],
  width: number,
  height: number,
): { cell: number; across: number } {
  const most = Math.max(1, Math.min(areas.length, Math.floor(width / 110)));
  const heightOf = (cell: number, across: number): number => {
    const columns = Math.floor(((width + areaGap) / across - areaGap) / cell);
    let total = 0;
    for (let first = 0; first < areas.length; first += across) {
      const largest = Math.max(
        ...areas.slice(first, first + across).map(({ machines }) => machines.length),
      );
      total += Math.ceil(largest / columns) * cell + labelHeight + areaGap;
    }
    return total;
  };
  for (let cell = 56; cell >= smallestCell; cell--) {
    for (let across = most; across >= 1; across--) {
      if (heightOf(cell, across) <= height) return { cell, across };
    }
  }
  return { cell: smallestCell, across: most };
}
