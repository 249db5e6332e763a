import { total } from '@muster/lab/prometheus';
import type { Samples } from '@muster/lab/prometheus';
import { seconds } from '../row.ts';
import type { SimulatedCluster } from './simulated-cluster.ts';

/** The resources that the leader, etcd and the simulated machines have used in a span of time. */
export interface Cost {
  readonly ms: number;
  readonly leaderCpuMs: number;
  readonly machinesCpuMs: number;
  readonly leaderRssMb: number;
  /** The used JavaScript heap of the leader. */
  readonly leaderHeapMb: number;
  /** Number of placement changes that the leader has written. */
  readonly changes: number;
  /** How often the leader has lost its own lease, and was elected again. */
  readonly elections: number;
  readonly etcd: {
    readonly cpuMs: number;
    readonly rssMb: number;
    /** Transactions that wrote something. */
    readonly writes: number;
    /** All transactions, including those that only read. */
    readonly transactions: number;
    /** A changed key counts once for each watch that gets it. */
    readonly events: number;
    readonly renewals: number;
    /** Leases that ended because they were not renewed in time. */
    readonly lostLeases: number;
    /** Number of open streams. */
    readonly watchStreams: number;
  };
}

/** Returns how often the leader has been elected since its start. */
export function elections(metrics: Samples): number {
  return total(metrics, 'muster_scheduler_elections_won_total');
}

/** Measures what the leader and etcd consume during `work`. Memory is measured at its end. */
export async function costOf(
  cluster: SimulatedCluster,
  work: () => Promise<unknown>,
): Promise<Cost> {
  const before = await readCounters(cluster);
  await work();
  const after = await readCounters(cluster);
  const etcd = (name: string, label = ''): number =>
    total(after.etcd, name, label) - total(before.etcd, name, label);
  return {
    ms: after.at - before.at,
    leaderCpuMs: after.leader.cpuMs - before.leader.cpuMs,
    machinesCpuMs: after.machinesCpuMs - before.machinesCpuMs,
    leaderRssMb: after.leader.rssMb,
    leaderHeapMb: total(after.metrics, 'nodejs_heap_size_used_bytes') / 2 ** 20,
    changes: committed(after.metrics) - committed(before.metrics),
    elections: elections(after.metrics) - elections(before.metrics),
    etcd: {
      cpuMs: etcd('process_cpu_seconds_total') * 1000,
      rssMb: total(after.etcd, 'process_resident_memory_bytes') / 2 ** 20,
      writes: etcd('etcd_debugging_mvcc_current_revision'),
      transactions: etcd('grpc_server_started_total', 'grpc_method="Txn"'),
      events: etcd('etcd_debugging_mvcc_events_total'),
      renewals: etcd('etcd_debugging_lease_renewed_total'),
      lostLeases: etcd('etcd_debugging_server_lease_expired_total'),
      watchStreams: total(after.etcd, 'etcd_debugging_mvcc_watch_stream_total'),
    },
  };
}

/** Returns how many placement changes the leader has written since its start. */
export function committed(metrics: Samples): number {
  return total(metrics, 'muster_scheduler_changes_total', 'result="committed"');
}

async function readCounters(cluster: SimulatedCluster) {
  const metrics = await cluster.leader.metrics();
  const etcd = await cluster.etcdMetrics();
  return {
    metrics,
    etcd,
    leader: cluster.leader.usage(),
    machinesCpuMs: cluster.machinesCpuMs(),
    at: performance.now(),
  };
}

/** Formats a cost for a row of the table. */
export function describeCost(cost: Cost): string {
  const { ms, leaderCpuMs, leaderRssMb, machinesCpuMs, etcd } = cost;
  const cpu = (cpuMs: number): string =>
    `${seconds(cpuMs)} of CPU (${((cpuMs / ms) * 100).toFixed(0)} %)`;
  const perSecond = (count: number): string => (count / (ms / 1000)).toFixed(0);
  return [
    `leader ${cpu(leaderCpuMs)}, ${leaderRssMb.toFixed(0)} MiB`,
    `etcd ${cpu(etcd.cpuMs)}, ${etcd.rssMb.toFixed(0)} MiB`,
    `machines ${cpu(machinesCpuMs)}`,
    `${etcd.writes} writes, ${etcd.transactions - etcd.writes} reads, ${etcd.events} events`,
    `${perSecond(etcd.transactions)} transactions/s, ${perSecond(etcd.renewals)} renewals/s`,
    ...(etcd.lostLeases === 0 ? [] : [`${etcd.lostLeases} leases lost`]),
    ...(cost.elections === 0 ? [] : [`${cost.elections} elections`]),
  ].join('; ');
}
