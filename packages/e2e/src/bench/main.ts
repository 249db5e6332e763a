import { mkdirSync, writeFileSync } from 'node:fs';
import { cpus } from 'node:os';
import { Cluster } from '../cluster.ts';
import { readCommandLine } from '../command-line.ts';
import { Lab } from '../lab.ts';
import { measureApply } from './apply.ts';
import { readArguments, usage } from './arguments.ts';
import type { Arguments } from './arguments.ts';
import { compare } from './compare.ts';
import { compareStarts } from './compare-starts.ts';
import { containerRows } from './containers.ts';
import { drainRow } from './drain.ts';
import { failoverRows } from './failover.ts';
import { latencyRows } from './latency.ts';
import { destroyAll, launch, launchRows } from './launch.ts';
import { listRow } from './list.ts';
import { nameOutageRows, nameRows } from './names.ts';
import { idleMemoryRow, restRows } from './rest.ts';
import { renderTable } from './row.ts';
import type { Row } from './row.ts';
import { setupRows } from './setup.ts';
import { syncRows } from './sync.ts';

const machines = 4;
const present = 2500;
const few = 10;
const rounds = 2;
/** Cases that boot the machines that they need. */
const withOwnMachines = {
  containers: containerRows,
  join: setupRows,
  names: nameRows,
  outage: nameOutageRows,
  sync: syncRows,
};

function say(text: string): void {
  process.stderr.write(`bench: ${text}\n`);
}

async function main(args: readonly string[]): Promise<void> {
  const options = readCommandLine({ name: 'bench', usage, read: readArguments }, args);
  if (options === null) return;
  const { isQuick, only, against } = options;
  if (against !== null) {
    const table = await (only === 'start'
      ? compareStarts(against, say)
      : compare(against, isQuick, say));
    process.stdout.write(`\n${describeRun(isQuick)}\n\n${table}\n`);
    return;
  }
  const rows: Row[] = [];
  const add = (...more: Row[]): void => {
    for (const row of more) say(`${row.what}: ${row.measured}${row.isMet ? '' : '  NOT MET'}`);
    rows.push(...more);
  };
  for (const [name, measure] of Object.entries(withOwnMachines)) {
    // The outage takes a quarter of an hour, and is measured only on request.
    if (only === null ? name === 'outage' : only !== name) continue;
    const lab = new Lab('bench');
    try {
      add(...(await measure(lab)));
    } finally {
      await lab.down();
    }
  }
  if (only !== null && only in withOwnMachines) return report(rows, options);
  const cluster = await Cluster.up(machines, {}, new Lab('bench'));
  try {
    if (only === 'apply') await measureApply(cluster, isQuick, add);
    else if (only === 'drain') add(await drainRow(cluster, 500, { hasNames: true }));
    else if (only === 'start') add(...(await latencyRows(cluster, { samples: 100, present: 0 })));
    else await measureAll(cluster, isQuick, add);
  } finally {
    await cluster.lab.down();
  }
  report(rows, options);
}

async function measureAll(
  cluster: Cluster,
  isQuick: boolean,
  add: (...rows: Row[]) => void,
): Promise<void> {
  const totals = isQuick ? [500] : [500, 2000];
  const endpoint = `unix:${await cluster.lab.socket(1)}`;
  add(await idleMemoryRow(cluster));
  add(...(await latencyRows(cluster, { samples: isQuick ? 20 : 100, present: 0 })));
  await launch(cluster, few);
  add(listRow(endpoint, { present: few }));
  await destroyAll(cluster, few);
  for (const total of totals) add(...(await launchRows(cluster, total, rounds)));
  say(`${present} units`);
  await launch(cluster, present);
  add(listRow(endpoint, { present, targetMs: 150 }));
  add(...(await latencyRows(cluster, { samples: isQuick ? 20 : 100, present })));
  add(...(await restRows(cluster, { forSeconds: isQuick ? 15 : 60, present })));
  await destroyAll(cluster, present);
  await measureApply(cluster, isQuick, add);
  add(await drainRow(cluster, 500));
  await failoverRows(cluster, add);
}

function describeRun(isQuick: boolean): string {
  const [cpu] = cpus();
  return `${new Date().toISOString()}, Node ${process.version}, ${cpus().length} x ${cpu?.model ?? 'unknown CPU'}${isQuick ? ', quick' : ''}`;
}

function report(rows: readonly Row[], { isQuick, only }: Arguments): void {
  const table = renderTable(rows);
  const about = describeRun(isQuick);
  process.stdout.write(`\n${about}\n\n${table}\n`);
  if (isQuick || only !== null) return;
  mkdirSync('bench/results', { recursive: true });
  writeFileSync('bench/results/latest.md', `# npm run bench\n\n${about}\n\n${table}\n`);
  writeFileSync('bench/results/latest.json', `${JSON.stringify({ about, rows }, null, 2)}\n`);
}

main(process.argv.slice(2)).catch((error: unknown) => {
  process.stderr.write(
    `bench: ${error instanceof Error ? (error.stack ?? error.message) : String(error)}\n`,
  );
  process.exitCode = 1;
});
