// The CPU time is that of musterctl and musterd together, from the start of the command until the
// unit runs. The baselines are rsync with compression and fsync for the first transfer, and
// otherwise `rsync -ac --link-dest`, on the same disk. A proxy on musterd's socket counts the
// bytes. The part large needs 13 GB of /var/tmp.

import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { Cluster } from '@muster/lab/cluster';
import type { Lab } from '@muster/lab/lab';
import { fetchMetrics, total } from '@muster/lab/prometheus';
import type { FilesPart } from '../arguments.ts';
import { step } from '../progress.ts';
import { percentile, seconds } from '../row.ts';
import type { AddRows, Row } from '../row.ts';
import { machinesOf } from '../shape.ts';
import { writeImage, writePackages } from './folders.ts';
import { Workbench } from './workbench.ts';
import type { Cost } from './workbench.ts';

const samples = 3;
/** With their folders, these files come close to the limit of 200,000 entries. */
const mostFiles = 176_000;

/** Measures `Files=`. Each part gets new machines, whose stores are empty. */
export async function fileRows(lab: Lab, add: AddRows, parts: readonly FilesPart[]): Promise<void> {
  for (const part of parts) {
    step(`booting the machines for the part ${part}`);
    const cluster = await Cluster.up(part === 'large' ? 2 : 1, { servers: 1 }, lab);
    const bench = new Workbench(cluster);
    try {
      if (part === 'large') await memoryRows(cluster, bench, add);
      else await cpuRows(cluster, bench, part === 'small' ? 20_000 : mostFiles, add);
    } finally {
      step('removing the files');
      bench.remove();
    }
    await lab.down();
  }
}

async function cpuRows(cluster: Cluster, bench: Workbench, files: number, add: AddRows) {
  const count = `${files.toLocaleString('en')} files`;
  step(`writing ${count}`);
  const bytes = writePackages(bench.dist, files - 1);
  const change = (version: number): void =>
    writeFileSync(`${bench.dist}/main.js`, `// version ${version}\n`.repeat(400));
  change(0);
  // Otherwise the first fsync of either side would pay for writing the source.
  execFileSync('sync', ['--file-system', bench.dist]);

  step(`the first transfer of ${count}`);
  const floorMs = await bench.rsync(['-az', '--zc=zlib', '--zl=1', '--fsync'], 'first');
  const first = await bench.musterctl('apply', '--yes');
  const what = `${count} of ${megabytes(bytes)} to an empty machine`;
  add(cpuRow(what, [first], [floorMs], 'rsync -az --fsync'));

  step(`${count}, of which one changes`);
  const [floors, changes, plans]: [number[], Cost[], Cost[]] = [[], [], []];
  for (let version = 1; version <= samples; version += 1) {
    change(version);
    floors.push(await bench.rsync(['-ac', '--link-dest=../first'], `copy-${version}`));
    changes.push(await bench.musterctl('apply', '--yes'));
    plans.push(await bench.musterctl('plan'));
  }
  const floor = 'rsync -ac --link-dest';
  add(cpuRow(`${count}, one changed, p50`, changes, floors, floor));
  add(cpuRow(`${count}, plan without changes, p50`, plans, floors, floor));

  const manifest = 'ls /var/lib/muster/files/trees/*/manifest | head -n 1';
  const manifestBytes = Number(await cluster.lab.sh(1, `gzip -1 <$(${manifest}) | wc -c`));
  const sent = Math.max(...changes.map((cost) => cost.sent));
  const received = Math.max(...changes.map((cost) => cost.received));
  add({
    what: `${count}, one changed, bytes that travel`,
    measured: `${megabytes(sent)} sent, ${megabytes(received)} received (all files: ${megabytes(first.sent)})`,
    floor: `${megabytes(manifestBytes)} (the manifest, gzip -1)`,
    ratio: (sent + received) / manifestBytes,
  });
}

function cpuRow(
  what: string,
  costs: readonly Cost[],
  floorsMs: readonly number[],
  floorName: string,
): Row {
  const median = (of: (cost: Cost) => number): number => percentile(costs.map(of), 0.5);
  const cpuMs = median((cost) => cost.musterctlMs + cost.musterdMs);
  const floorMs = percentile(floorsMs, 0.5);
  const details = [
    `musterctl ${seconds(median((cost) => cost.musterctlMs))}`,
    `musterd ${seconds(median((cost) => cost.musterdMs))}`,
    `real time ${seconds(median((cost) => cost.wallMs))}`,
  ];
  return {
    what: `CPU time, ${what}`,
    measured: `${seconds(cpuMs)} (${details.join(', ')})`,
    floor: `${seconds(floorMs)} (${floorName})`,
    ratio: cpuMs / floorMs,
  };
}

/** The server takes the file from musterctl, and sends it to the worker. */
async function memoryRows(cluster: Cluster, bench: Workbench, add: AddRows): Promise<void> {
  step('writing 4 GiB');
  writeImage(`${bench.dist}/image`, 4096);
  const look = (first = ':') =>
    Promise.all(machinesOf(cluster).map((machine) => lookAt(cluster, machine, first)));
  // Writing 5 makes the kernel forget the largest resident size so far.
  const before = await look('echo 5 >clear_refs');
  step('4 GiB go to a server, and from there to a worker');
  const { wallMs } = await bench.musterctl('apply', '--yes');
  for (const [i, after] of (await look()).entries()) {
    const { pid, peakMb = Number.NaN, lost = Number.NaN } = before[i] ?? {};
    if (after.pid !== pid) throw new Error(`the musterd of machine ${i + 1} has restarted`);
    await cluster.lab.sh(i + 1, 'test -s /var/lib/muster/files/trees/*/tree/image');
    const who = `4 GiB in ${seconds(wallMs)}, ${i === 0 ? 'server' : 'worker'}`;
    const growth = after.peakMb - peakMb;
    const alone = { floor: null, ratio: null };
    add(
      {
        what: `${who}, growth of musterd`,
        measured: `${growth.toFixed(0)} MiB (from ${peakMb.toFixed(0)} MiB)`,
        ...alone,
      },
      {
        what: `${who}, lost leases`,
        measured: String(after.lost - lost),
        ...alone,
        hasFailed: after.lost !== lost,
      },
    );
  }
}

/** @param first - a command that runs in musterd's folder in /proc beforehand */
export async function lookAt(cluster: Cluster, machine: number, first: string) {
  const { lab } = cluster;
  const pid = await lab.sh(machine, 'systemctl show -P MainPID musterd');
  const metrics = await fetchMetrics(cluster.at(machine).socket);
  const status = await lab.sh(machine, `cd /proc/${pid} && ${first} && cat status`);
  return {
    pid,
    peakMb: Number(/^VmHWM:\s*(\d+)/m.exec(status)?.[1]) / 1024,
    lost: total(metrics, 'muster_machine_lease_renewals_total', 'gone'),
  };
}

function megabytes(bytes: number): string {
  return `${(bytes / 1e6).toFixed(bytes < 1e7 ? 2 : 0)} MB`;
}
