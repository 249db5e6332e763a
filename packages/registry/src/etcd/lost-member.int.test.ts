// needs: etcd
import { MemoryIdentityStore, MemoryLeaseStore, silentLog } from '../fake-registry.ts';
import { openRegistryOn } from '../registry.ts';
import { realClock } from '../store/real-clock.ts';
import { get, singleKeyRange } from '../store/store.ts';
import { startEtcdCluster } from '../testing/etcd-cluster.ts';
import type { TestEtcdCluster } from '../testing/etcd-cluster.ts';
import { facts, until } from '../testing/fixture.ts';
import { startProxy } from '../testing/proxy.ts';
import { EtcdStore } from './etcd-store.ts';

jest.setTimeout(90_000);

let etcd: TestEtcdCluster;
beforeEach(async () => {
  etcd = await startEtcdCluster(3);
});
afterEach(() => etcd.stop());

async function leadingMember(): Promise<number> {
  const leads = etcd.endpoints.map(async (endpoint) => {
    const store = new EtcdStore({ endpoints: [endpoint] });
    const { leader, header } = await store.request('say', (one) => one.maintenance.status());
    await store.close();
    return leader === header.member_id;
  });
  return (await Promise.all(leads)).indexOf(true);
}

test.each(['is killed', 'hangs'])(
  "when etcd's leader %s, a machine that has used it sees no outage",
  async (how) => {
    const lost = await leadingMember();
    const store = new EtcdStore({ endpoints: [etcd.endpoints[lost] ?? ''] });
    store.reconfigure({ endpoints: etcd.endpoints });
    const registry = openRegistryOn(store, {
      prefix: '/muster',
      machineId: 'a',
      machineTtlMs: 8_000,
      clock: realClock(),
      log: silentLog(),
      knownStore: new MemoryIdentityStore(),
    });
    const presence = async (): Promise<unknown> => {
      const { gets } = await store.txn({ success: [get(singleKeyRange('/muster/machine/a'))] });
      return gets[0]?.keys[0]?.createRevision;
    };
    try {
      const leaseStore = new MemoryLeaseStore();
      await registry.presence.register(facts('a'), { ttlSeconds: 8, leaseStore });
      const view = await registry.units.cluster();
      const [since, lease] = [registry.contact.unbrokenSince(), registry.presence.session()];
      const createdAt = await presence();
      if (how === 'hangs') etcd.signal(lost, 'SIGSTOP');
      else await etcd.kill(lost);

      expect(await registry.presence.update({ ...facts('a'), hostname: 'renamed' })).toBe(true);
      await until('the watch', () => view.snapshot().machines.get('a')?.hostname === 'renamed');
      await until('a new lease', () => ![null, lease].includes(registry.presence.session()));
      expect(await presence()).toBe(createdAt);
      expect(registry.contact.unbrokenSince()).toBe(since);
      const { signal } = new AbortController();
      const { batches } = await registry.units.history.open({
        after: 'oldest',
        follow: false,
        signal,
      });
      let changes = 0;
      for await (const batch of batches) changes += batch.changes.length;
      expect(changes).toBeGreaterThan(0);
    } finally {
      await registry.close();
    }
  },
);

test('a server uses the member at its own address', async () => {
  const hosts = ['127.0.0.2', '127.0.0.3', '127.0.0.4'];
  const proxies = await Promise.all(
    hosts.map((host, i) => startProxy(etcd.endpoints[i] ?? '', host)),
  );
  const endpoints = proxies.map(({ endpoint }) => endpoint);
  const store = new EtcdStore({ endpoints, ownAddress: '127.0.0.3' });
  try {
    for (let i = 0; i < 20; i += 1) await store.txn({ success: [get(singleKeyRange('/a'))] });
    expect(proxies.map((proxy) => proxy.received() > 0)).toEqual([false, true, false]);
    proxies[1]?.block(true);
    await store.txn({ success: [get(singleKeyRange('/a'))] });
    expect(store.members.hostInUse()).not.toBe('127.0.0.3');
    proxies[1]?.block(false);
    await until('its own member again', () => store.members.hostInUse() === '127.0.0.3');
  } finally {
    await store.close();
    await Promise.all(proxies.map((proxy) => proxy.close()));
  }
});
