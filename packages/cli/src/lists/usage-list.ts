import { formatBytes, groupBy, printable } from '@muster/core';
import type { CopyUse } from '@muster/core';
import type { UseBody } from '@muster/protocol';
import { machineLabel } from '../output/machine-label.ts';
import type { Columns } from './list.ts';

const figures = {
  cpu: 'cpus',
  memory: 'memoryBytes',
  limit: 'memoryMaxBytes',
  tasks: 'tasks',
  read: 'readBytesPerSecond',
  write: 'writtenBytesPerSecond',
  oom: 'oomKills',
} as const;

export type UsageSortKey = 'unit' | 'machine' | keyof typeof figures;
export const usageSortKeys = ['unit', 'machine', ...Object.keys(figures)];

/** Sorts the rows of `top`. Numeric columns are descending, with unmeasured values last. */
export function sortUsageRows(copies: readonly CopyUse[], order: UsageSortKey): CopyUse[] {
  const { compare } = new Intl.Collator('en', { numeric: true });
  const label = ({ machine }: CopyUse): string => machineLabel(machine, null, false);
  const first = (a: CopyUse, b: CopyUse): number => {
    if (order === 'unit') return 0;
    if (order === 'machine') return compare(label(a), label(b));
    return (b[figures[order]] ?? -1) - (a[figures[order]] ?? -1);
  };
  return copies.toSorted(
    (a, b) => first(a, b) || compare(a.unit, b.unit) || compare(label(a), label(b)),
  );
}

const size = (bytes: number | null): string =>
  bytes === null ? '-' : formatBytes(Math.round(bytes));

export function usageColumns(isFull: boolean): Columns<CopyUse> {
  const cells: Columns<CopyUse>['cells'] = {
    unit: ({ unit }) => printable(unit),
    machine: ({ machine }) => machineLabel(machine, null, isFull),
    cpu: ({ cpus }) => (cpus === null ? '-' : `${Math.round(cpus * 100)}%`),
    memory: ({ memoryBytes }) => size(memoryBytes),
    limit: ({ memoryMaxBytes }) => size(memoryMaxBytes),
    tasks: ({ tasks }) => String(tasks ?? '-'),
    'read/s': ({ readBytesPerSecond }) => size(readBytesPerSecond),
    'write/s': ({ writtenBytesPerSecond }) => size(writtenBytesPerSecond),
    oom: ({ oomKills }) => {
      const text = String(oomKills ?? '-');
      return (oomKills ?? 0) > 0 ? { text, colour: 'red' } : text;
    },
  };
  const names = Object.keys(cells);
  return { cells, normal: names, wide: names, nameOf: ({ unit }) => printable(unit) };
}

/** Warns of machines that reported no usage, with at most `most` lines per error code. */
export function missingUsageWarnings({ missing }: UseBody, most = Infinity): string[] {
  return [...groupBy(missing, ({ code }) => code).values()].flatMap((same) => [
    ...same
      .slice(0, most)
      .map(
        ({ machine, why }) => `warning: ${machineLabel(machine, null, false)} ${printable(why)}`,
      ),
    ...(same.length > most ? [`warning: the same for ${same.length - most} more`] : []),
  ]);
}
