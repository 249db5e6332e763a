import { waitFor } from '@muster/lab/lab';
import { seconds } from '../../row.ts';
import type { Row } from '../../row.ts';
import { costOf } from '../cost.ts';
import type { Cost } from '../cost.ts';
import type { SimulatedCluster } from '../simulated-cluster.ts';

const name = 'password';
const file = `[Service]\nExecStart=/bin/sleep infinity\nLoadCredential=${name}\n[X-Fleet]\nMinReadySec=0\n`;
const growth = 10;
/** One round of the smaller size is so short that its CPU time varies by a quarter. */
const smallRounds = 5;

/** Compares a new credential for some instances of a template with one for ten times as many. */
export async function credentialRows(cluster: SimulatedCluster, units: number): Promise<Row[]> {
  const few = Math.ceil(units / growth);
  const many = few * growth;
  await cluster.behave({ startMs: 1, failing: 0 });
  await cluster.leader.api.setCredential(name, Buffer.from('first'));
  // A cold leader would make the smaller size look more costly than it is.
  await renew(cluster, few);
  const small: Cost[] = [];
  while (small.length < smallRounds) small.push(await renew(cluster, few));
  const mean = (of: (cost: Cost) => number): number =>
    small.reduce((sum, cost) => sum + of(cost), 0) / smallRounds;
  const large = await renew(cluster, many);
  const row = (what: string, of: (cost: Cost) => number, show: (n: number) => string): Row => ({
    what: `a new credential for ${many} units, ${cluster.machines} machines: ${what}`,
    measured: show(of(large)),
    floor: `${show(mean(of))} (${few} units)`,
    ratio: mean(of) === 0 ? null : of(large) / mean(of),
  });
  return [
    row('CPU time of the leader', ({ leaderCpuMs }) => leaderCpuMs, seconds),
    row('CPU time of etcd', ({ etcd }) => etcd.cpuMs, seconds),
    row('writes', ({ etcd }) => etcd.writes, String),
    row('duration', ({ ms }) => ms, seconds),
  ];
}

/** @throws unless each unit is restarted once */
async function renew(cluster: SimulatedCluster, count: number): Promise<Cost> {
  const { api } = cluster.leader;
  await cluster.launch(
    Array.from({ length: count }, (_, i) => ({ name: `app@${i}.service`, file })),
  );
  const before = await cluster.runs();
  return costOf(cluster, async () => {
    const { revision } = await api.setCredential(name, Buffer.from(`after ${before} runs`));
    await waitFor(
      `${count} restarts`,
      async () => {
        // The machines are asked first, because each question would add to the leader's cost.
        const restarts = (await cluster.runs()) - before;
        if (restarts !== count) return { done: false, saw: `${restarts} restarts` };
        const { copies } = await api.credentialRestarts(name, revision);
        const up = copies.filter(({ state }) => state === 'up').length;
        return up === count ? { done: true, value: undefined } : { done: false, saw: `${up} up` };
      },
      60_000 + 500 * count,
    );
  });
}
