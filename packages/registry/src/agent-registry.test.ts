import { StoreUnavailableError } from '@muster/core/runtime/errors';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { MemoryIdentityStore, MemoryLeaseStore, silentLog } from './fake-registry.ts';
import { MemoryStore } from './memory/memory-store.ts';
import { openRegistryOn } from './registry.ts';
import type { Registry } from './registry.ts';
import type { Store } from './store/store.ts';
import { facts, placing } from './testing/fixture.ts';

const never = new AbortController().signal;
let clock: VirtualClock;
let memory: MemoryStore;
let registry: Registry;
let network: { losesRenewals: boolean; losesEvents: boolean; txnMs: number; watches: number };

beforeEach(async () => {
  clock = new VirtualClock({ turns: 1 });
  memory = new MemoryStore({ clock });
  network = { losesRenewals: false, losesEvents: false, txnMs: 0, watches: 0 };
  const direct = memory.connect('a');
  const store: Store = {
    ...direct,
    txn: async (request) => {
      if (network.txnMs > 0) await clock.sleep(network.txnMs, never);
      return direct.txn(request);
    },
    renewLease: async (lease, deadlineMs) => {
      if (network.losesRenewals) throw new StoreUnavailableError('no response');
      return direct.renewLease(lease, deadlineMs);
    },
    watch: (ranges, listener) => {
      network.watches += 1;
      return direct.watch(ranges, {
        ...listener,
        events: (...batch) => {
          if (!network.losesEvents) listener.events(...batch);
        },
      });
    },
  };
  const parts = { clock, log: silentLog(), knownStore: new MemoryIdentityStore() };
  registry = openRegistryOn(store, { prefix: '/muster', machineId: 'a', ...parts });
  const options = { ttlSeconds: 8, leaseStore: new MemoryLeaseStore() };
  await Promise.all([registry.presence.register(facts('a'), options), clock.advance(3_000)]);
});

afterEach(() => Promise.all([registry.close(), clock.advance(10_000)]));

/** Returns, for each moment at which the agent is told that it may act, its assigned units. */
async function unitsAfterLateRenewal(): Promise<Set<string>> {
  const { agent } = registry;
  network.losesRenewals = true;
  await clock.advance(4_000);
  const seen = new Set<string>();
  const resumedAt = clock.monotonic();
  const look = (): void => {
    if ((agent.lease()?.sentAt ?? 0) < resumedAt) return;
    const { assignments } = agent.snapshot();
    seen.add(assignments.map(({ unit }) => unit).join());
  };
  agent.onChange(look);
  agent.onLease(look);
  network.losesRenewals = false;
  network.txnMs = 100;
  await clock.advance(1_900);
  return seen;
}

test('after a late renewal, the agent keeps its watch if nothing has changed', async () => {
  const { watches } = network;
  expect(await unitsAfterLateRenewal()).toEqual(new Set(['']));
  expect(network.watches).toBe(watches);
});

test('after a late renewal, the agent waits for the assignments that it has not seen', async () => {
  network.losesEvents = true;
  const [assignment] = placing('db.service', 'a', { unitRevision: 1, placementRevision: 0 }).assign;
  memory.put('/muster/assignment/a/db.service', JSON.stringify(assignment));
  expect(await unitsAfterLateRenewal()).toEqual(new Set(['db.service']));
});

test('a machine that registers again keeps its watch too', async () => {
  const { watches } = network;
  const lease = registry.presence.session() ?? '';
  await Promise.all([memory.connect('b').revokeLease(lease), clock.advance(10_000)]);
  expect(registry.presence.session()).not.toBe(lease);
  expect(registry.agent.lease()).not.toBeNull();
  expect(network.watches).toBe(watches);
});
