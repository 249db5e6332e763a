/** One result, a line of the table. */
export interface Row {
  readonly what: string;
  /** For people, with its unit. */
  readonly measured: string;
  /** The baseline: what systemd or Node alone needs in the same run; null: there is none. */
  readonly floor: string | null;
  /** measured / floor; null: there is no floor. */
  readonly ratio: number | null;
  /** muster did something wrong, such as losing a request. Time and memory never count. */
  readonly hasFailed?: boolean;
}

/** Returns what was measured, with a mark if the row has failed. */
export function renderMeasured({ measured, hasFailed = false }: Row): string {
  return hasFailed ? `FAILED: ${measured}` : measured;
}

export function exitStatusOf(rows: readonly Row[]): number {
  return rows.some(({ hasFailed = false }) => hasFailed) ? 1 : 0;
}

/** Reports rows as soon as they are measured. */
export type AddRows = (...rows: Row[]) => void;

/** Returns the value below which `part` (0 to 1) of the samples lie. */
export function percentile(samples: readonly number[], part: number): number {
  const sorted = samples.toSorted((a, b) => a - b);
  return sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * part))] ?? Number.NaN;
}

/** Renders a Markdown table whose columns are also aligned in a terminal. */
export function renderTable(rows: readonly Row[]): string {
  const cells = rows.map((row) => [
    row.what,
    renderMeasured(row),
    row.floor ?? '-',
    row.ratio === null ? '-' : row.ratio.toFixed(2),
  ]);
  const header = ['what', 'muster', 'baseline', 'ratio'];
  return alignTable(header, cells);
}

export function alignTable(header: readonly string[], cells: readonly string[][]): string {
  const lines = [header, ...cells];
  const widths = header.map((_, column) =>
    Math.max(...lines.map((line) => (line[column] ?? '').length)),
  );
  return lines
    .map((line) => `| ${line.map((cell, i) => cell.padEnd(widths[i] ?? 0)).join(' | ')} |`)
    .toSpliced(1, 0, `|${widths.map((width) => '-'.repeat(width + 2)).join('|')}|`)
    .join('\n');
}

export const seconds = (ms: number): string => `${(ms / 1000).toFixed(ms < 1000 ? 3 : 2)} s`;
