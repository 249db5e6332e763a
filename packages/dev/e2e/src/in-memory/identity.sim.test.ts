import { MemoryCluster } from '@muster/sim/in-memory/cluster';

const sleeper = '[Service]\nExecStart=/bin/sleep infinity\n';

let cluster: MemoryCluster;
async function begin(machines: number): Promise<void> {
  cluster = new MemoryCluster(machines);
  await cluster.start();
}
afterEach(() => cluster.stop());

/** Returns all jobs that were requested from any systemd. */
const jobs = (): string[] =>
  cluster.machines.flatMap(({ id, systemd }) =>
    systemd.asked.map(({ type, unit }) => `${type} ${unit} on ${id}`),
  );

test.each<[string, readonly string[]]>([
  ['but etcd is not', ['m1', 'm2', 'm3', 'm4', 'm5']],
  ['and etcd too, except for the last seconds', ['m1', 'm3']],
])(
  'all machines are suspended for an hour, %s: no unit is moved, stopped or started',
  async (_, expired) => {
    await begin(5);
    for (const unit of ['a', 'b', 'c', 'd', 'e']) await cluster.write(`${unit}.service`, sleeper);
    await cluster.clock.advance(60_000);
    const before = jobs();
    for (const id of expired) cluster.store.expireLease(id);
    // One machine needs longer until its network works again.
    cluster.store.outage(true, 'm3');
    await cluster.clock.jump(3_600_000);
    await cluster.clock.advance(6_000);
    cluster.store.outage(false, 'm3');
    await cluster.clock.advance(120_000);
    expect(jobs()).toEqual(before);
    for (const { id } of cluster.machines) {
      expect(cluster.store.value(`/muster/machine/${id}`)).not.toBeNull();
    }
  },
);

test('changes of the wall clock have no effect', async () => {
  await begin(3);
  for (const unit of ['a', 'b', 'c']) await cluster.write(`${unit}.service`, sleeper);
  await cluster.clock.advance(60_000);
  const before = jobs();
  const { revision } = cluster.store;
  for (const ms of [3_600_000, -7_200_000, 400 * 86_400_000]) {
    cluster.clock.setWallClock(ms);
    await cluster.clock.advance(120_000);
  }
  expect(jobs()).toEqual(before);
  expect(cluster.store.revision).toBe(revision);
});

test('a leader that was suspended writes nothing from its old snapshot', async () => {
  await begin(2);
  await cluster.write('a.service', sleeper);
  const { registry } = cluster.machine(1);
  const campaign = registry.campaign({ machine: 'm1', apiUrl: null, ttlSeconds: 3 });
  cluster.store.expireLease('m1');
  cluster.store.expireLease('m2');
  const leadership = await campaign.lead(new AbortController().signal);
  expect(leadership?.signal.aborted).toBe(false);
  const { revision } = cluster.store;
  const sleeping = cluster.clock.jump(3_600_000);
  // The leader's key still exists, so only the leader's own clock shows that its lease has ended.
  expect(await leadership?.removeFiles(new Map([['a'.repeat(40), 1]]))).toBe(0);
  expect(cluster.store.revision).toBe(revision);
  await sleeping;
  expect(leadership?.signal.aborted).toBe(true);
});

describe('a store that is not the known one', () => {
  test('etcd is restored from a backup: leader and agents do nothing until an operator accepts the store', async () => {
    await begin(3);
    await cluster.write('a.service', sleeper);
    const backup = cluster.store.backup();
    for (const unit of ['b', 'c', 'd', 'e']) await cluster.write(`${unit}.service`, sleeper);
    await cluster.clock.advance(30_000);
    const before = jobs();
    cluster.store.restore(backup);
    const { revision } = cluster.store;
    await cluster.clock.advance(300_000);
    expect(jobs()).toEqual(before);
    expect(cluster.store.revision).toBe(revision);
    for (const machine of cluster.machines) expect(machine.registry.isTrusted()).toBe(false);
    // Other writes raise the revision above the last known one. The store must still count as a
    // wrong one.
    for (let i = 0; i < 200; i += 1) cluster.store.put('/elsewhere', String(i));
    await cluster.clock.advance(300_000);
    for (const machine of cluster.machines) {
      await machine.kill();
      machine.start();
    }
    await cluster.clock.advance(300_000);
    expect(jobs()).toEqual(before);
    for (const machine of cluster.machines) {
      await machine.kill();
      machine.acceptStore();
      machine.start();
    }
    await cluster.clock.advance(60_000);
    for (const machine of cluster.machines) expect(machine.registry.isTrusted()).toBe(true);
    // The machines now follow the store: they stop the units that it does not have, and keep the
    // others.
    expect(await cluster.where('a.service')).toHaveLength(1);
    expect(jobs().filter((job) => job.startsWith('stop')).length).toBe(4);
    expect(jobs().filter((job) => job.includes('a.service'))).toHaveLength(1);
  });

  test.each([
    ['with a store identity of this version', true],
    ['with a store identity of a version without log positions', false],
  ])('etcd is restored with a raised revision, %s: the same', async (_, hasLog) => {
    await begin(2);
    await cluster.write('a.service', sleeper);
    const backup = cluster.store.backup();
    for (const unit of ['b', 'c', 'd']) await cluster.write(`${unit}.service`, sleeper);
    await cluster.clock.advance(30_000);
    const before = jobs();
    for (const machine of cluster.machines) {
      await machine.kill();
      if (!hasLog) machine.forgetLog();
    }
    cluster.store.restore(backup, 1_000_000_000);
    for (const machine of cluster.machines) machine.start();
    await cluster.clock.advance(300_000);
    for (const machine of cluster.machines) expect(machine.registry.isTrusted()).toBe(false);
    expect(jobs()).toEqual(before);
  });

  test('etcd is wiped or restored while musterd is stopped: the same', async () => {
    await begin(2);
    const backup = cluster.store.backup();
    for (const unit of ['a', 'b']) await cluster.write(`${unit}.service`, sleeper);
    await cluster.clock.advance(30_000);
    const before = jobs();
    for (const swap of [() => cluster.store.restore(backup), () => cluster.store.wipe()]) {
      for (const machine of cluster.machines) await machine.kill();
      swap();
      for (const machine of cluster.machines) machine.start();
      await cluster.clock.advance(300_000);
      expect(jobs()).toEqual(before);
    }
  });
});
