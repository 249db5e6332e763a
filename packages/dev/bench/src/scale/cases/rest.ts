import { setTimeout as pause } from 'node:timers/promises';
import type { Row } from '../../row.ts';
import { costOf } from '../cost.ts';
import type { Cost } from '../cost.ts';
import type { SimulatedCluster } from '../simulated-cluster.ts';

/** The last change leads to an automatic backup within 30 s, which its server reports 10 s later. */
const settleMs = 45_000;

/** Measures what the leader and etcd consume while there are no requests. */
export async function atRest(cluster: SimulatedCluster, forMs: number): Promise<Cost> {
  await pause(settleMs);
  return costOf(cluster, () => pause(forMs));
}

export function restRows(cost: Cost, size: string): Row[] {
  const { ms, leaderCpuMs, leaderRssMb, leaderHeapMb, etcd } = cost;
  const leaderCpu = (leaderCpuMs / ms) * 100;
  const reads = etcd.transactions - etcd.writes;
  const plain = { floor: null, ratio: null };
  return [
    {
      ...plain,
      what: `at rest, ${size}: CPU of the leader`,
      measured: `${leaderCpu.toFixed(2)} % of a core`,
    },
    {
      ...plain,
      what: `at rest, ${size}: etcd writes in ${(ms / 1000).toFixed(0)} s`,
      measured: `${etcd.writes} (and ${etcd.renewals} lease renewals, ${reads} reads)`,
      hasFailed: etcd.writes !== 0,
    },
    {
      ...plain,
      what: `at rest, ${size}: RSS of the leader`,
      measured: `${leaderRssMb.toFixed(0)} MiB (heap in use: ${leaderHeapMb.toFixed(0)} MiB)`,
    },
    {
      ...plain,
      what: `at rest, ${size}: etcd, ${etcd.watchStreams} watch streams`,
      measured: `${((etcd.cpuMs / ms) * 100).toFixed(1)} % of a core, ${etcd.rssMb.toFixed(0)} MiB`,
    },
  ];
}
