import { MemoryIdentityStore, openFakeRegistry } from './fake-registry.ts';
import { MemoryStore } from './memory/memory-store.ts';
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
import type { Registry } from './registry.ts';
import { describeRegistryContract } from './contract/registry.contract.ts';
import { prefixRange, singleKeyRange } from './store/store.ts';
import { describeKeys } from './testing/fixture.ts';
import type { StoreFixture } from './testing/fixture.ts';

// Everything here is in memory, so waiting need not take real time.
jest.useFakeTimers();
jest.setTimerTickMode({ mode: 'nextAsync' });

function makeFixture(): Promise<StoreFixture> {
  const store = new MemoryStore();
  const direct = store.connect('the test');
  const open: Registry[] = [];
  const knownStores = new Map<string, MemoryIdentityStore>();
  return Promise.resolve({
    open: (machineId, options = {}) => {
      const knownStore =
        options.knownStore ?? knownStores.get(machineId) ?? new MemoryIdentityStore();
      const registry = openFakeRegistry(store, { ...options, machineId, knownStore });
      open.push(registry);
      return registry;
    },
    expire: (machineId) => Promise.resolve(store.expireLease(machineId)),
    put: (path, value) => Promise.resolve(store.put(`/muster/${path}`, value)),
    remove: async (path) => {
      const key = `/muster/${path}`;
      const range = path === '' ? prefixRange(key) : singleKeyRange(key);
      const { gets } = await direct.txn({ success: [{ type: 'get', range }] });
      const keys = gets[0]?.keys ?? [];
      await direct.txn({ success: keys.map((stored) => ({ type: 'delete', key: stored.key })) });
    },
    putElsewhere: async () => {
      store.put('/somebody/else', 'x');
      return Promise.resolve(store.revision);
    },
    compact: (revision) => direct.compact(revision),
    contents: async () => {
      const { gets } = await direct.txn({
        success: [{ type: 'get', range: prefixRange('/muster/') }],
      });
      return describeKeys(gets[0]?.keys ?? []);
    },
    outage: (isOn) => Promise.resolve(store.outage(isOn)),
    wipe: () => Promise.resolve(store.wipe()),
    close: async () => {
      store.outage(false);
      await Promise.all(open.map((registry) => registry.close()));
    },
  });
}

describeRegistryContract('the fake', makeFixture);

describeChangedContract('the fake', makeFixture);
describePresenceContract('the fake', makeFixture);
describeIdentityContract('the fake', makeFixture);
describeLeaseContract('the fake', makeFixture);
describeLossContract('the fake', makeFixture);
describeHandOverContract('the fake', makeFixture);
describeMaintenanceContract('the fake', makeFixture);
describeHistoryContract('the fake', makeFixture);
describeSystemContract('the fake', makeFixture);
describeDiscoveryContract('the fake', makeFixture);
describeProxyContract('the fake', makeFixture);
describeCopiesContract('the fake', makeFixture);
