// needs: etcd
import { MemoryIdentityStore, MemoryLeaseStore, silentLog } from './fake-registry.ts';
import { realClock } from './store/real-clock.ts';
import { openRegistry } from './registry.ts';
import { startEtcdCluster } from './testing/etcd-cluster.ts';
import { facts, unitWrite, until } from './testing/fixture.ts';

test('without a majority of etcd the view shows the last content, and since when it is outdated', async () => {
  const etcd = await startEtcdCluster(3);
  const registry = openRegistry({
    endpoints: etcd.endpoints,
    prefix: '/muster',
    machineId: 'a',
    clock: realClock(),
    log: silentLog(),
    knownStore: new MemoryIdentityStore(),
  });
  try {
    const { units, presence } = registry;
    await presence.register(facts('a'), { ttlSeconds: 8, leaseStore: new MemoryLeaseStore() });
    const before = Date.now();
    await units.write([unitWrite('a.service')]);
    const view = await units.cluster();
    await until('the unit to be known', () => view.snapshot().units.has('a.service'));
    expect(view.silentSince()).toBeNull();
    await Promise.all([etcd.kill(1), etcd.kill(2)]);
    const since = await until('the silence to be known', () => view.silentSince());
    // This is the time of the last answer. A silence counts when it has lasted for 5 s.
    expect(since).toBeGreaterThanOrEqual(before - 1);
    expect(since + 5_000).toBeLessThanOrEqual(Date.now() + 1);
    expect(view.snapshot().units.has('a.service')).toBe(true);
    etcd.start(1);
    await until('the end of the silence to be known', () => view.silentSince() === null);
  } finally {
    await registry.close();
    await etcd.stop();
  }
}, 90_000);

test('without a majority, a process that has read nothing shows the data of a member', async () => {
  const etcd = await startEtcdCluster(3);
  const knownStore = new MemoryIdentityStore();
  const open = (more = {}) =>
    openRegistry({
      endpoints: etcd.endpoints,
      prefix: '/muster',
      machineId: 'a',
      clock: realClock(),
      log: silentLog(),
      knownStore,
      ...more,
    });
  const first = open();
  // These need several pages.
  const names = Array.from({ length: 120 }, (_, i) => `a${i}.service`);
  await first.units.write(names.map((name) => unitWrite(name)));
  await first.close();
  await Promise.all([etcd.kill(1), etcd.kill(2)]);

  const restarted = open({ answeredBefore: 1234 });
  const stranger = open({ knownStore: new MemoryIdentityStore() });
  try {
    const view = await restarted.units.clusterForDisplay();
    expect([...view.snapshot().units.keys()].sort()).toEqual(names.toSorted());
    expect(view.silentSince()).toBe(1234);
    // Whatever decides or writes still gets nothing, and neither does a machine of another cluster.
    expect(restarted.revision()).toBeNull();
    await Promise.all(
      [restarted.units.cluster(), stranger.units.clusterForDisplay()].map((opening) =>
        expect(opening).rejects.toThrow('the cluster could not be read within'),
      ),
    );

    etcd.start(1);
    await until('the view to be current', () => view.silentSince() === null);
    await restarted.units.write([unitWrite('b.service')]);
    await until('the new unit to be shown', () => view.snapshot().units.has('b.service'));
  } finally {
    await Promise.all([restarted.close(), stranger.close()]);
    await etcd.stop();
  }
}, 90_000);
