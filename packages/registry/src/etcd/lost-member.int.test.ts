// needs: etcd
import { MemoryKnownStore, MemoryLeaseStore, silentLog } from '../fake-registry.ts';
import { openRegistryOn } from '../registry.ts';
import { realClock } from '../store/real-clock.ts';
import { get, oneKey } from '../store/store.ts';
import { startEtcdCluster } from '../testing/etcd-cluster.ts';
import type { TestEtcdCluster } from '../testing/etcd-cluster.ts';
import { facts, until } from '../testing/fixture.ts';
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
      knownStore: new MemoryKnownStore(),
    });
    const presence = async (): Promise<unknown> => {
      const { gets } = await store.txn({ success: [get(oneKey('/muster/machine/a'))] });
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
