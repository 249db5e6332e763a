import { execFile } from 'node:child_process';
import { readFileSync, statSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { promisify } from 'node:util';
import { sleeper } from '@muster/lab/cluster';
import { waitFor } from '@muster/lab/lab';
import type { Row } from '../../row.ts';
import { costOf } from '../cost.ts';
import type { SimulatedCluster } from '../simulated-cluster.ts';

const plain = { floor: null, ratio: null };

/**
 * Measures names. Each simulated machine watches the addresses in etcd. Only the real musterd keeps
 * a table and a hosts file, because two processes cannot do that work for a thousand machines.
 */
export async function namesRows(
  cluster: SimulatedCluster,
  count: number,
  isQuick: boolean,
): Promise<Row[]> {
  const labels = Array.from({ length: count }, (_, i) => `named-${i}`);
  await cluster.launch(
    labels.map((label, i) => sleeper(`${label}.service`, `Ports=${10_000 + (i % 50_000)}`)),
  );
  await untilNames(cluster, count);
  const what = `names: ${count} on ${cluster.machines} machines`;
  await cluster.watchAddresses();
  const samples: number[] = [];
  for (const label of labels.slice(0, Math.min(count - 1, isQuick ? 5 : 20))) {
    samples.push(await changeMs(cluster, label, count - samples.length - 1));
  }
  samples.sort((a, b) => a - b);
  const [median = NaN, most = NaN] = [samples[samples.length >> 1], samples.at(-1)];
  return [
    {
      ...plain,
      what: `${what}, from a request until all have the change`,
      measured: `p50 ${median.toFixed(0)} ms, at most ${most.toFixed(0)} ms`,
    },
    await lookupRow(cluster, what),
    await restRow(cluster, what, isQuick ? 2000 : 35_000),
  ];
}

function namesIn({ leader }: SimulatedCluster): string[] {
  return readFileSync(leader.hostsFile, 'utf8').match(/named-\d+\.muster/g) ?? [];
}

function untilNames(cluster: SimulatedCluster, count: number): Promise<void> {
  return waitFor(
    `${count} names in the hosts file`,
    async () => {
      const { length } = namesIn(cluster);
      return length === count
        ? { done: true, value: undefined }
        : { done: false, saw: `${length} names` };
    },
    60_000,
  );
}

/** Removes a name. @returns the ms until the hosts file and the last machine have that change */
async function changeMs(cluster: SimulatedCluster, label: string, left: number): Promise<number> {
  const unit = `${label}.service`;
  const began = Date.now();
  await cluster.destroy([unit]);
  await untilNames(cluster, left);
  const times = await waitFor(
    `all machines to see that ${unit} has no address`,
    async () => {
      const value = await cluster.removalsSeenAt(unit);
      return value.length === cluster.machines
        ? { done: true, value }
        : { done: false, saw: `${value.length} machines` };
    },
    60_000,
  );
  return Math.max(statSync(cluster.leader.hostsFile).ctimeMs, ...times) - began;
}

const lookups = 200;

/** glibc reads only /etc/hosts, so getent runs in a mount namespace that has the file there. */
async function lookupRow(cluster: SimulatedCluster, what: string): Promise<Row> {
  const script = 'mount --bind -o ro "$0" /etc/hosts && exec getent -s files ahosts "$@"';
  const names = Array<string>(lookups).fill(namesIn(cluster).at(-1) ?? '');
  const args = [
    '--map-root-user',
    '--mount',
    'sh',
    '-c',
    script,
    cluster.leader.hostsFile,
    ...names,
  ];
  const began = performance.now();
  await promisify(execFile)('unshare', args);
  const ms = (performance.now() - began) / lookups;
  return {
    ...plain,
    what: `${what}, a lookup of the last one`,
    measured: `${ms.toFixed(2)} ms (mean of ${lookups})`,
  };
}

async function restRow(cluster: SimulatedCluster, what: string, ms: number): Promise<Row> {
  const changedAt = (): number => statSync(cluster.leader.hostsFile).ctimeMs;
  const before = changedAt();
  const { etcd } = await costOf(cluster, () => pause(ms));
  const isSame = changedAt() === before;
  return {
    ...plain,
    what: `${what}, at rest for ${ms / 1000} s`,
    measured: `${etcd.writes} writes to etcd, the hosts file is ${isSame ? 'untouched' : 'written'}`,
    hasFailed: etcd.writes !== 0 || !isSame,
  };
}
