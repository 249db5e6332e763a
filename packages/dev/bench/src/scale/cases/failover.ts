import { setTimeout as pause } from 'node:timers/promises';
import { waitFor } from '@muster/lab/lab';
import { total } from '@muster/lab/prometheus';
import { seconds } from '../../row.ts';
import type { Row } from '../../row.ts';
import { elections } from '../cost.ts';
import { machineId } from '../simulated-machine.ts';
import type { SimulatedCluster } from '../simulated-cluster.ts';

/** Each query costs etcd some ms. */
const pollEveryMs = 250;

/** Measures a power cut of a tenth of the machines, until their units are active elsewhere. */
export async function failoverRow(cluster: SimulatedCluster, ttlSeconds: number): Promise<Row> {
  const { api } = cluster.leader;
  const count = Math.max(1, Math.floor(cluster.machines / 10));
  // Machines with consecutive numbers belong to different processes.
  const victims = Array.from({ length: count }, (_, i) => i);
  const ids = new Set(victims.map((number) => machineId(number)));
  const lost = (await api.states()).filter(({ machine }) => ids.has(machine)).map((s) => s.unit);
  const expired = async (): Promise<number> =>
    total(await cluster.etcdMetrics(), 'etcd_debugging_server_lease_expired_total');
  const before = await expired();
  const electedBefore = elections(await cluster.leader.metrics());
  const began = performance.now();
  await cluster.kill(victims);
  await waitFor(
    `the leases of ${count} machines to end`,
    async () => {
      await pause(pollEveryMs);
      // Lists and metrics keep the leader busy, so etcd is asked first.
      const ended = (await expired()) - before;
      if (ended < count) return { done: false, saw: `${ended} ended leases` };
      const left = (await api.machines()).filter(({ id }) => ids.has(id)).length;
      return left === 0
        ? { done: true, value: undefined }
        : { done: false, saw: `${left} of them are still present` };
    },
    60_000 + ttlSeconds * 1000,
  );
  await cluster.wait(lost, 'launched');
  const took = performance.now() - began;
  const otherLeases = (await expired()) - before - count;
  const elected = elections(await cluster.leader.metrics()) - electedBefore;
  return {
    what: `failover: power cut of ${count} machines, their ${lost.length} units active elsewhere (ttl ${ttlSeconds} s)`,
    measured: `${seconds(took)}; ${otherLeases} other leases lost, ${elected} elections`,
    floor: null,
    ratio: null,
    hasFailed: otherLeases + elected !== 0,
  };
}
