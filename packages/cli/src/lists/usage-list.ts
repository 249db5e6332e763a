import { formatBytes, groupBy, escapeControls } from '@muster/core';
import type { CopyUsage } from '@muster/core';
import type { UsageBody } from '@muster/protocol';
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
export function sortUsageRows(copies: readonly CopyUsage[], order: UsageSortKey): CopyUsage[] {
  const { compare } = new Intl.Collator('en', { numeric: true });
  const label = ({ machine }: CopyUsage): string => machineLabel(machine, null, false);
  const first = (a: CopyUsage, b: CopyUsage): number => {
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

export function usageColumns(isFull: boolean): Columns<CopyUsage> {
  const cells: Columns<CopyUsage>['cells'] = {
    unit: ({ unit }) => escapeControls(unit),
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
  return { cells, normal: names, wide: names, nameOf: ({ unit }) => escapeControls(unit) };
}

/** Warns of machines that reported no usage, with at most `most` lines per error code. */
export function missingUsageWarnings({ missing }: UsageBody, most = Infinity): string[] {
  return [...groupBy(missing, ({ code }) => code).values()].flatMap((same) => [
    ...same
      .slice(0, most)
      .map(
        ({ machine, why }) =>
          `warning: ${machineLabel(machine, null, false)} ${escapeControls(why)}`,
      ),
    ...(same.length > most ? [`warning: the same for ${same.length - most} more`] : []),
  ]);
}
