import { groupBy } from '@muster/core/browser';
import type { Cluster, Machine } from './cluster.ts';
import { naturally } from './text.ts';

export interface Area {
  /** Such as `region ams`; empty if nothing divides the machines. */
  readonly label: string;
  readonly machines: readonly Machine[];
}

/** Groups machines by the first key of their metadata that divides them. */
export function areasOf(machines: readonly Machine[]): Area[] {
  for (const key of ['zone', 'region', 'rack']) {
    const groups = groupBy(machines, ({ known }) => known?.metadata[key] ?? '');
    if (groups.size - Number(groups.has('')) < 2) continue;
    return [...groups]
      .sort(([a], [b]) => Number(a === '') - Number(b === '') || naturally(a, b))
      .map(([value, members]) => ({ label: `${key} ${value || 'unknown'}`, machines: members }));
  }
  return [{ label: '', machines }];
}

/** More names than this cannot be taken in at a glance, even on few machines. */
const maxNamedUnits = 600;

/** Counts absent machines and pending units too, so that no failure changes the density. */
export function densityOf({ machines, units }: Cluster): 'names' | 'squares' | 'cells' {
  if (machines.size > 200) return 'cells';
  return machines.size > 12 || units.size > maxNamedUnits ? 'squares' : 'names';
}

/** These two are in pixels, as in picture.css. */
const areaGap = 16;
const labelHeight = 26;
const smallestCell = 14;

/** Finds the largest cell, in pixels, with which all areas fit, and how many stand side by side. */
export function fitCells(
  areas: readonly Area[],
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
