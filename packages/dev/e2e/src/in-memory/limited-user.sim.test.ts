import { clusterProblemsOf } from '@muster/control/problems/problems';
import { StoreUntrustedError } from '@muster/core/runtime/errors';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { MemoryIdentityStore } from '@muster/registry/fake-registry';
import { MemoryStore } from '@muster/registry/memory/memory-store';
import { openRegistryOn } from '@muster/registry/registry';
import type { Registry } from '@muster/registry/registry';
import { translateEtcdError } from '../../../../registry/src/etcd/etcd-errors.ts';
import { silentLog } from '../../../../registry/src/fake-registry.ts';
import type { Store } from '../../../../registry/src/store/store.ts';
import { GarbageCollector } from '../../../../scheduler/src/leader/garbage-collection.ts';

/** Newer versions of etcd allow some calls only to users with the role root. */

let clock: VirtualClock;
let store: MemoryStore;
let knownStore: MemoryIdentityStore;
let warnings: string[];
const log = { ...silentLog(), warn: (_: object, text: string) => void warnings.push(text) };

beforeEach(() => {
  clock = new VirtualClock();
  store = new MemoryStore();
  knownStore = new MemoryIdentityStore();
  warnings = [];
});

function open(calls: Partial<Store>, isEtcdManaged = false): Registry {
  const options = { prefix: '/muster', machineId: 'a', clock, log, knownStore, isEtcdManaged };
  return openRegistryOn({ ...store.connect('a'), ...calls }, options);
}

test('a restore is recognised by the id of the cluster if etcd does not report its log', async () => {
  const before = open({ logPosition: async () => ({ etcdCluster: '1' }) });
  await before.access.holders();
  await before.access.holders();
  await before.close();
  expect(warnings).toEqual([expect.stringContaining('etcd does not report its log')]);
  // A record without this number counts as damaged.
  expect(knownStore.known?.log).toEqual({ etcdCluster: '1', surplus: expect.any(Number) });

  const after = open({ logPosition: async () => ({ etcdCluster: '2' }) });
  await expect(after.access.holders()).rejects.toThrow(StoreUntrustedError);
  await after.close();
});

test('the missing log of an etcd that muster runs is no reason for a warning', async () => {
  const registry = open({ logPosition: async () => ({ etcdCluster: '1' }) }, true);
  await registry.access.holders();
  await registry.close();
  expect(warnings).toEqual([]);
});

test('a refused compaction is a problem as long as it lasts, and no outage', async () => {
  const denied = new Error('7 PERMISSION_DENIED: etcdserver: permission denied');
  let isRefused = true;
  let compactMs: number | null = 60_000;
  const registry = open({
    compact: async () => {
      if (isRefused) throw translateEtcdError(denied, 'here', 'compact');
    },
  });
  const stop = new AbortController();
  const leadership = await registry.campaign({ machine: 'a', apiUrl: null }).lead(stop.signal);
  if (leadership === null) throw new Error('it does not lead');
  const view = await registry.units.cluster();
  const collector = new GarbageCollector({
    view,
    leadership,
    clock,
    log,
    compactMs: () => compactMs,
  });
  const running = collector.run(stop.signal);
  const problemsAfter = async (minutes: number): Promise<unknown[]> => {
    await clock.advance(minutes * 60_000 + 1000);
    const none = {
      copies: [],
      pending: [],
      absent: [],
      stuckRollouts: [],
      stuckRollingUpdates: [],
    };
    return clusterProblemsOf({ ...none, snapshot: view.snapshot(), now: 0, silentSince: null });
  };
  const refused = [{ code: 'compaction-refused', remedy: expect.stringContaining('role root') }];

  expect(await problemsAfter(2)).toMatchObject(refused);
  const { writes } = store;
  expect(await problemsAfter(3)).toMatchObject(refused);
  expect(store.writes).toBe(writes);
  expect(warnings).toEqual(['etcd refuses to be compacted']);
  expect(registry.contact.unbrokenSince()).toBe(0);

  compactMs = null;
  expect(await problemsAfter(1)).toEqual([]);
  compactMs = 60_000;
  expect(await problemsAfter(2)).toMatchObject(refused);
  isRefused = false;
  expect(await problemsAfter(1)).toEqual([]);
  expect(leadership.signal.aborted).toBe(false);
  stop.abort();
  await running;
  await registry.close();
});
