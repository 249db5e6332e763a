import { loadavg } from 'node:os';
import { readCommandLine } from '@muster/sim/command-line';
import { resultsFolder } from '../report.ts';
import { exitStatusOf, renderTable } from '../row.ts';
import type { Row } from '../row.ts';
import { readArguments, usage } from './arguments.ts';
import type { Arguments } from './arguments.ts';
import { checkRows } from './checks.ts';
import type { GrowthPoint } from './growth.ts';
import { pureRows } from './pure.ts';
import { describeRun, writeResults } from './report.ts';
import type { Results } from './report.ts';
import { measureSize } from './run.ts';
import type { Size } from './run.ts';
import { endAllClusters } from './simulated-cluster.ts';
import { serveSimulator } from './simulator.ts';
import { serveCounters, useRows } from './use.ts';

function say(text: string): void {
  process.stderr.write(`bench:scale: ${text}\n`);
}

/** Returns a hundredth, a tenth and all of the machines and units. */
function sizesOf({ machines, units, isQuick }: Arguments): readonly Size[] {
  const parts = isQuick ? [1] : [0.01, 0.1, 1];
  return parts
    .map((part) => ({
      machines: Math.floor(machines * part),
      units: Math.floor(units * part),
      isLargest: part === 1,
    }))
    .filter((size) => size.machines > 0 && size.units > 0);
}

async function measure(options: Arguments): Promise<Results> {
  const { only, isQuick } = options;
  const rows: Row[] = [];
  const growth: GrowthPoint[] = [];
  if (only.has('pure')) rows.push(...(await pureRows({ isQuick, say })));
  const needsMachines = [...only].some((name) => !['pure', 'use', 'checks'].includes(name));
  for (const size of needsMachines ? sizesOf(options) : []) {
    const measured = await measureSize(size, options, say);
    rows.push(...measured.rows);
    if (measured.growth !== null) growth.push(measured.growth);
  }
  if (only.has('use')) rows.push(...(await useRows(options.machines)));
  // The clusters of this case stay in memory, so it comes last.
  if (only.has('checks')) rows.push(...(await checkRows(options.machines)));
  return { rows, growth };
}

async function main(args: readonly string[]): Promise<void> {
  if (args[0] === '--simulator') return serveSimulator();
  if (args[0] === '--counters') return serveCounters();
  const options = readCommandLine({ name: 'bench:scale', usage, read: readArguments }, args);
  if (options === null) return;
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    process.once(signal, () => void endAllClusters().then(() => process.exit(130)));
  }
  const loadBefore = loadavg()[0] ?? 0;
  const results = await measure(options);
  const about = `${describeRun(loadBefore)}, ${options.shape}${options.isQuick ? ', quick' : ''}`;
  process.stdout.write(`\n${about}\n\n${renderTable(results.rows)}\n`);
  if (options.isComplete) writeResults(resultsFolder, about, results);
  process.exitCode = exitStatusOf(results.rows);
}

main(process.argv.slice(2)).catch((error: unknown) => {
  process.stderr.write(
    `bench:scale: ${error instanceof Error ? (error.stack ?? error.message) : String(error)}\n`,
  );
  process.exitCode = 1;
});
