// needs: etcd
// suite: quick
import { EtcdStore } from './etcd/etcd-store.ts';
import { MemoryIdentityStore, silentLog } from './fake-registry.ts';
import { realClock } from './store/real-clock.ts';
import { describeChangedContract } from './contract/changed.contract.ts';
import { describeCopiesContract } from './contract/copies.contract.ts';
import { describeProxyContract } from './contract/proxy.contract.ts';
import { describeHistoryContract } from './contract/history.contract.ts';
import { describeHandOverContract } from './contract/hand-over.contract.ts';
import { describeSystemContract } from './contract/system.contract.ts';
import { describeDiscoveryContract } from './contract/discovery.contract.ts';
import { describeMaintenanceContract } from './contract/maintenance.contract.ts';
import { describeLossContract } from './contract/losses.contract.ts';
import { describeIdentityContract } from './contract/identity.contract.ts';
import { describeLeaseContract } from './contract/lease.contract.ts';
import { describePresenceContract } from './contract/presence.contract.ts';
import { openRegistry } from './registry.ts';
import type { Registry } from './registry.ts';
import { describeRegistryContract } from './contract/registry.contract.ts';
import { get, prefixRange, singleKeyRange } from './store/store.ts';
import { startEtcd } from './testing/etcd.ts';
import type { TestEtcd } from './testing/etcd.ts';
import { describeKeys } from './testing/fixture.ts';
import type { StoreFixture } from './testing/fixture.ts';

let etcd: TestEtcd;
let direct: EtcdStore;
let fixtures = 0;

beforeAll(async () => {
  etcd = await startEtcd();
  direct = new EtcdStore({ endpoints: [etcd.endpoint] });
}, 30_000);

afterAll(async () => {
  await direct.close();
  await etcd.stop();
});

function makeFixture(): Promise<StoreFixture> {
  const prefix = `/test${fixtures++}`;
  const open: Registry[] = [];
  let isDown = false;
  const outage = async (isOn: boolean): Promise<void> => {
    if (isOn && !isDown) await etcd.kill();
    if (!isOn && isDown) await etcd.start();
    isDown = isOn;
  };
  return Promise.resolve({
    open: (machineId, { knownStore = new MemoryIdentityStore(), log = silentLog() } = {}) => {
      const endpoints = [etcd.endpoint];
      const clock = realClock();
      const registry = openRegistry({ endpoints, prefix, machineId, clock, log, knownStore });
      open.push(registry);
      return registry;
    },
    expire: async (machineId) => {
      const { gets } = await direct.txn({
        success: [get(singleKeyRange(`${prefix}/machine/${machineId}`))],
      });
      const lease = gets[0]?.keys[0]?.lease ?? null;
      if (lease === null) throw new Error(`machine ${machineId} is on no lease`);
      await direct.revokeLease(lease);
    },
    put: async (path, value) => {
      const key = `${prefix}/${path}`;
      await direct.txn({ success: [{ type: 'put', key, value, lease: null }] });
    },
    remove: async (path) => {
      const key = `${prefix}/${path}`;
      const range = path === '' ? prefixRange(key) : singleKeyRange(key);
      const { gets } = await direct.txn({ success: [get(range)] });
      const keys = gets[0]?.keys ?? [];
      await direct.txn({ success: keys.map((stored) => ({ type: 'delete', key: stored.key })) });
    },
    putElsewhere: async () => {
      const key = '/somebody/else';
      const put = { type: 'put', key, value: 'x', lease: null } as const;
      return (await direct.txn({ success: [put] })).revision;
    },
    compact: (revision) => direct.compact(revision),
    contents: async () => {
      const { gets } = await direct.txn({ success: [get(prefixRange(`${prefix}/`))] });
      return describeKeys(gets[0]?.keys ?? []);
    },
    outage,
    wipe: async () => {
      await etcd.kill();
      await etcd.wipe();
      await etcd.start();
    },
    close: async () => {
      await outage(false);
      await Promise.all(open.map((registry) => registry.close()));
    },
  });
}

describeRegistryContract('etcd', makeFixture);

describeChangedContract('etcd', makeFixture);
describePresenceContract('etcd', makeFixture);
describeIdentityContract('etcd', makeFixture);
describeLeaseContract('etcd', makeFixture);
describeLossContract('etcd', makeFixture);
describeHandOverContract('etcd', makeFixture);
describeMaintenanceContract('etcd', makeFixture);
describeHistoryContract('etcd', makeFixture);
describeSystemContract('etcd', makeFixture);
describeDiscoveryContract('etcd', makeFixture);
describeProxyContract('etcd', makeFixture);
describeCopiesContract('etcd', makeFixture);
