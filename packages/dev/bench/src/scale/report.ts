import { mkdirSync, writeFileSync } from 'node:fs';
import { cpus, loadavg } from 'node:os';
import { join } from 'node:path';
import { renderTable } from '../row.ts';
import type { Row } from '../row.ts';
import { renderGrowth } from './growth.ts';
import type { GrowthPoint } from './growth.ts';

export interface Results {
  readonly rows: readonly Row[];
  /** One entry for each size. Diagrams need at least two. */
  readonly growth: readonly GrowthPoint[];
}

/** Describes on which machine the results were measured. */
export function describeRun(loadBefore: number): string {
  const [cpu] = cpus();
  const load = `load average ${loadBefore.toFixed(1)} before, ${(loadavg()[0] ?? 0).toFixed(1)} after`;
  return `Node ${process.version}, ${cpus().length} x ${cpu?.model ?? 'unknown CPU'}, ${load}`;
}

/** Writes `scale.md` and, if there are several sizes, `scale.svg`. */
export function writeResults(directory: string, about: string, { rows, growth }: Results): void {
  mkdirSync(directory, { recursive: true });
  const hasPlot = growth.length > 1;
  const plot = hasPlot ? '\n![how the figures grow with the cluster](scale.svg)\n' : '';
  const text = `# npm run bench:scale\n\n${about}\n\n${renderTable(rows)}\n${plot}`;
  writeFileSync(join(directory, 'scale.md'), text);
  if (hasPlot) writeFileSync(join(directory, 'scale.svg'), renderGrowth(growth));
}
