/** One result, a line of the table. */
export interface Row {
  readonly what: string;
  /** For people, with its unit. */
  readonly measured: string;
  /** What systemd or Node alone needs, measured in the same run; null: there is no comparison. */
  readonly floor: string | null;
  /** measured / floor; null: there is no floor. */
  readonly ratio: number | null;
  /** The target for `measured`, for people. */
  readonly target: string;
  readonly isMet: boolean;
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
    row.measured,
    row.floor ?? '-',
    row.ratio === null ? '-' : row.ratio.toFixed(2),
    row.target,
    row.isMet ? 'met' : 'NOT MET',
  ]);
  const header = ['what', 'muster', 'floor', 'ratio', 'target', ''];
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
