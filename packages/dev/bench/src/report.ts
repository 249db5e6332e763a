import { mkdirSync, writeFileSync } from 'node:fs';
import { cpus } from 'node:os';
import { nomadParts } from './arguments.ts';
import type { Arguments } from './arguments.ts';
import { elapsed } from './progress.ts';
import { renderMeasured, renderTable } from './row.ts';
import type { Row } from './row.ts';

/** Where the benchmarks save their tables. git ignores it. */
export const resultsFolder = 'test-results/bench';

/** Renders a row as one line, which can be read without the head of a table. */
export function renderLine(row: Row): string {
  const { what, floor, ratio } = row;
  const parts = [
    `${what}: ${renderMeasured(row)}`,
    ...(floor === null ? [] : [`baseline ${floor}`]),
    ...(ratio === null ? [] : [`ratio ${ratio.toFixed(2)}`]),
  ];
  return parts.join(' | ');
}

/**
 * Returns the name of the run's files in `resultsFolder`; null: it saves nothing. Each kind of run
 * replaces its own files as a whole, so no file has rows of two runs.
 */
export function savedAs(options: Arguments): string | null {
  const { isQuick, isAll, only, against, shape, parts, nomad, isShort } = options;
  const isWhole = !isQuick && !isShort && nomadParts.every((part) => parts.includes(part));
  if (nomad !== null && isWhole) return only;
  if (isQuick || only !== null || against !== null) return null;
  return `${isAll ? 'all' : 'latest'}${shape === 'installed' ? '' : `-${shape}`}`;
}

/**
 * Prints the results with their heading.
 * @param subject - the shape, and the Node on which musterd ran
 * @returns the heading
 */
export function printTable(table: string, subject: string, { isQuick }: Arguments): string {
  const computer = `${cpus().length} x ${cpus()[0]?.model ?? 'unknown CPU'}`;
  const parts = [subject, computer, ...(isQuick ? ['quick'] : [])];
  const about = `${parts.join(', ')}. The run took ${elapsed()} minutes.`;
  process.stdout.write(`\n${about}\n\n${table}\n`);
  return about;
}

/** Prints all rows as a table, and saves them if the run is of a kind that does. */
export function report(rows: readonly Row[], subject: string, options: Arguments): void {
  const table = renderTable(rows);
  const about = printTable(table, subject, options);
  const name = savedAs(options);
  if (name === null) return;
  const flags = [
    ...(options.isAll ? ['--all'] : []),
    ...(options.shape === 'installed' ? [] : ['--shape', options.shape]),
  ];
  saveTable(name, flags, `${about}\n\n${table}`);
}

/** @param flags - those of the run, for the heading */
export function saveTable(name: string, flags: readonly string[], text: string): void {
  const command = ['npm run bench', ...(flags.length > 0 ? ['--', ...flags] : [])].join(' ');
  const path = `${resultsFolder}/${name}.md`;
  mkdirSync(resultsFolder, { recursive: true });
  writeFileSync(path, `# ${command}\n\n${text}\n`);
  process.stdout.write(`\nThe table is saved in ${path}.\n`);
}
