import type { Rebalance } from '@muster/core/model/move';
import { MemoryCluster } from '@muster/sim/in-memory/cluster';

const sleeper = '[Service]\nExecStart=/bin/sleep infinity\n';
const names = ['a.service', 'b.service', 'c.service', 'd.service'];
/** How long a start takes on the machine that joins. */
const startMs = 5_000;

let cluster: MemoryCluster;
afterEach(() => cluster.stop());

/** Starts two machines with two units each, and then a third machine. */
async function joined(text = sleeper): Promise<void> {
  cluster = new MemoryCluster(3);
  cluster.machine(1).start();
  cluster.machine(2).start();
  await cluster.clock.advance(2_000);
  for (const name of names) await cluster.write(name, text);
  cluster.machine(3).start();
  for (const name of names) cluster.machine(3).systemd.script(name, { startMs });
  await cluster.clock.advance(15_000);
}

async function requestRebalance(more: Partial<Rebalance> = {}, via = 1): Promise<void> {
  const asked = { origin: { by: 'kim' }, limit: null, atOnce: 1, moved: 0, moves: [], ...more };
  await cluster.machine(via).registry.units.policy.writeRebalance(asked, 0);
}

function record(): Rebalance | null {
  const value = cluster.store.value('/muster/rebalance');
  return value === null ? null : JSON.parse(value);
}

/** Watches the units for `ms`. @returns for each unit the machines on which it was up, in order */
async function watch(ms: number): Promise<Record<string, string[]>> {
  const seen: Record<string, string[]> = Object.fromEntries(names.map((name) => [name, []]));
  for (let passed = 0; passed < ms; passed += 250) {
    for (const name of names) {
      const now = (await cluster.where(name)).join('+') || 'none';
      if (seen[name]?.at(-1) !== now) seen[name]?.push(now);
    }
    await cluster.clock.advance(250);
  }
  return seen;
}

test('units move only on request, and run until they are up on the new machine', async () => {
  await joined();
  const before = await watch(70_000);
  expect(Object.values(before).map(({ length }) => length)).toEqual([1, 1, 1, 1]);
  await requestRebalance();
  const seen = await watch(30_000);
  const moved = Object.values(seen).filter(({ length }) => length > 1);
  expect(moved).toHaveLength(1);
  expect(moved[0]?.map((where) => where.replace(/[12]/, 'old'))).toEqual(['old', 'old+3', '3']);
  expect(record()).toBeNull();
});

test('a unit with OnPartition=stop never runs twice', async () => {
  await joined(`${sleeper}[X-Fleet]\nOnPartition=stop\n`);
  await requestRebalance();
  const moved = Object.values(await watch(30_000)).filter(({ length }) => length > 1);
  expect(moved.map((each) => each.map((w) => w.replace(/[12]/, 'old')))).toEqual([
    ['old', 'none', '3'],
  ]);
  expect(record()).toBeNull();
});

test('if the leader dies, the next one continues the rebalance', async () => {
  await joined();
  await requestRebalance({}, 2);
  const leader = (): string => JSON.parse(cluster.store.value('/muster/leader') ?? '{}').machine;
  const was = leader();
  for (let i = 0; i < 40 && record()?.moves.length === 0; i += 1) await cluster.clock.advance(100);
  expect(record()?.moves).toHaveLength(1);
  const machine = cluster.machine(Number(was.slice(1)));
  await machine.kill(2_000);
  // The leader's lease ends before the lease of its machine.
  await cluster.store.connect('etcd').txn({ success: [{ type: 'delete', key: '/muster/leader' }] });
  await cluster.clock.advance(1_000);
  machine.start();
  const seen = await watch(40_000);
  expect({ record: record(), is: leader() === was }).toEqual({ record: null, is: false });
  expect(Object.values(seen).flat()).not.toContain('none');
  expect(Object.values(seen).filter((where) => where.at(-1) === '3')).toHaveLength(1);
});

test('a unit that fails on the new machine stays where it is, and the rebalance stops', async () => {
  await joined();
  for (const name of names) {
    cluster.machine(3).systemd.script(name, { startMs, isOneshot: true, exitCode: 1 });
  }
  await requestRebalance({ atOnce: 1 });
  const seen = await watch(30_000);
  expect(Object.values(seen).map(({ length }) => length)).toEqual([1, 1, 1, 1]);
  expect(record()).toMatchObject({
    moved: 0,
    moves: [],
    end: { type: 'failed', reason: expect.stringMatching(/ failed on m3$/) },
  });
});

test('a unit that exits with status 0 on the new machine stays where it is', async () => {
  await joined();
  for (const name of names) cluster.machine(3).systemd.script(name, { exitCode: 0 });
  await requestRebalance();
  const seen = await watch(30_000);
  expect(Object.values(seen).filter((where) => where.includes('none'))).toEqual([]);
  expect(Object.values(seen).filter((where) => where.at(-1) === '3')).toEqual([]);
  expect(record()?.end?.reason).toMatch(/ ended on m3$/);
});

test('with rebalance=auto, a rebalance starts a minute after a machine has joined', async () => {
  await joined();
  const origin = { by: 'kim' };
  await cluster
    .machine(1)
    .registry.units.policy.write({ placement: 'spread', rebalance: 'auto', origin }, 0);
  await cluster.clock.advance(55_000);
  expect(Object.values(await watch(250)).flat()).not.toContain('3');
  const seen = await watch(30_000);
  expect(Object.values(seen).filter((where) => where.at(-1) === '3')).toHaveLength(1);
  expect(record()).toBeNull();
});

test('with rebalance=auto, instances that have failed over to one machine are spread again', async () => {
  cluster = new MemoryCluster(3, { leasesExpire: true });
  await cluster.start();
  const policy = { placement: 'spread', rebalance: 'auto', origin: { by: 'kim' } } as const;
  await cluster.machine(1).registry.units.policy.write(policy, 0);
  for (const i of [1, 2, 3]) await cluster.write(`web@${i}.service`, sleeper);
  await cluster.clock.advance(70_000);
  const counts = () => Promise.all(cluster.machines.map(async (m) => (await m.up()).length));
  expect(await counts()).toEqual([1, 1, 1]);

  const lost = [cluster.machine(2), cluster.machine(3)];
  for (const machine of lost) {
    await machine.kill(90_000);
    machine.reboot();
  }
  for (const machine of lost) machine.start();
  await cluster.clock.advance(30_000);
  expect(await counts()).toEqual([3, 0, 0]);
  await cluster.clock.advance(60_000);
  expect(await counts()).toEqual([1, 1, 1]);
});
