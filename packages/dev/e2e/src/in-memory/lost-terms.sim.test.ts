import { findClusterProblems } from '@muster/control/problems/find-problems';
import { createExplainer } from '@muster/scheduler/explain/explainer';
import { MemoryCluster } from '@muster/sim/in-memory/cluster';

const calmMs = 600_000;

let cluster: MemoryCluster;

beforeEach(async () => {
  cluster = new MemoryCluster(3, { leasesExpire: true });
  await cluster.start();
  await cluster.clock.advance(15_000);
});
afterEach(() => cluster.stop());

const record = (): { machine: string; at: number } =>
  JSON.parse(cluster.store.value('/muster/leader') ?? '{}');
const leader = () => cluster.machine(Number(record().machine.slice(1)));

/** Keeps the leader from etcd for a while, and returns whether its term has outlasted that. */
async function outlasts(pauseMs: number): Promise<boolean> {
  const { machine, at } = record();
  cluster.store.outage(true, machine);
  await cluster.clock.advance(pauseMs);
  cluster.store.outage(false, machine);
  await cluster.clock.advance(15_000);
  return record().at === at;
}

async function problemCodes(): Promise<string[]> {
  const view = await leader().registry.units.cluster();
  const known = { snapshot: view.snapshot(), now: cluster.clock.now(), silentSince: null };
  await view.close();
  return findClusterProblems(known, createExplainer()).map(({ code }) => code);
}

test('after a lost term, the next leader outlasts the same pause, until it has been calm', async () => {
  const first = leader();
  expect(await outlasts(3_600)).toBe(false);
  expect(leader()).not.toBe(first);
  expect(await outlasts(3_600)).toBe(true);
  const { at } = record();
  await cluster.clock.advance(calmMs);
  expect(record().at).toBe(at);
  expect(await outlasts(3_600)).toBe(false);
}, 60_000);

test('the third lost term is a problem, until it has been calm', async () => {
  await outlasts(7_000);
  await outlasts(7_000);
  expect(await problemCodes()).toEqual([]);
  await outlasts(7_000);
  expect(await problemCodes()).toEqual(['leader-unstable']);
  await cluster.clock.advance(calmMs);
  expect(await problemCodes()).toEqual([]);
}, 60_000);

test('leaders that are killed leave the lease short, and are no problem', async () => {
  for (let i = 0; i < 3; i += 1) {
    const machine = leader();
    await machine.kill();
    machine.start();
    await cluster.clock.advance(15_000);
  }
  expect(await problemCodes()).toEqual([]);
  expect(await outlasts(3_600)).toBe(false);
});

test('the units of a leader with the longer lease move within the TTL and 2 s', async () => {
  await outlasts(3_600);
  const units = ['a.service', 'b.service', 'c.service'];
  for (const unit of units) await cluster.write(unit, '[Service]\nExecStart=/bin/sleep infinity\n');
  const lost = leader();
  expect(await lost.up()).toHaveLength(1);
  await lost.kill(10_000);
  const others = cluster.machines.filter((machine) => machine !== lost);
  const up = await Promise.all(others.map((machine) => machine.up()));
  expect(up.flat().sort()).toEqual(units);
});
