import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { ConnectivityTracker } from '../store/connectivity.ts';
import { MemoryIdentityStore, silentLog } from '../fake-registry.ts';
import { realClock } from '../store/real-clock.ts';
import { StoreIdentityCheck } from './store-identity.ts';
import { createKeyBuilder } from '../records/keys.ts';
import { Informer } from './informer.ts';
import type { InformerOptions } from './informer.ts';
import { MemoryStore } from '../memory/memory-store.ts';
import { singleKeyRange } from '../store/store.ts';
import type { Store } from '../store/store.ts';
import { until } from '../testing/fixture.ts';

const keys = createKeyBuilder('/muster');
const clock = realClock();
const log = silentLog();

/**
 * Returns a store whose first watch opens at revision 1, like that of a member that lags behind or
 * of a restored store.
 */
function laggingOnce(store: Store): Store {
  let watches = 0;
  return {
    ...store,
    watch: (ranges, listener) => {
      watches += 1;
      if (watches > 1) return store.watch(ranges, listener);
      return store.watch(ranges, { ...listener, opened: () => listener.opened(1) });
    },
  };
}

function informerOf(
  store: Store,
  options: Pick<InformerOptions, 'ranges' | 'apply'> & Partial<InformerOptions>,
): Informer {
  const knownStore = new MemoryIdentityStore();
  const identity = new StoreIdentityCheck({
    store,
    keys,
    knownStore,
    clock,
    log,
  });
  const contact = new ConnectivityTracker(clock);
  return new Informer({ store, identity, contact, keys, clock, log, ...options });
}

test('if a watch opens at an older revision, everything is read again', async () => {
  const memory = new MemoryStore();
  for (let i = 0; i < 5; i += 1) memory.put('/muster/unit/a.service', String(i));
  let reads = 0;
  const informer = informerOf(laggingOnce(memory.connect('test')), {
    ranges: [singleKeyRange(keys.cluster), singleKeyRange(keys.unit('a.service'))],
    apply: () => undefined,
    onRead: () => (reads += 1),
  });
  informer.start();
  await until('it to be current', () => informer.syncedSince !== null);
  expect(reads).toBe(2);
  await informer.close();
});

test('keys that were created and removed while the watch was broken are absent afterwards', async () => {
  const memory = new MemoryStore();
  const store = memory.connect('test');
  const there = new Set<string>();
  let reads = 0;
  const informer = informerOf(store, {
    ranges: [keys.all],
    apply: (changes) => {
      for (const { key, stored } of changes) {
        if (stored === null) there.delete(key);
        else there.add(key);
      }
    },
    onRead: () => (reads += 1),
  });
  informer.start();
  await until('it to be current', () => informer.syncedSince !== null);
  memory.breakWatches();
  memory.put(keys.unit('gone.service'), 'x');
  await store.txn({ success: [{ type: 'delete', key: keys.unit('gone.service') }] });
  memory.put(keys.unit('new.service'), 'x');
  await informer.atLeast(memory.revision, 10_000);
  expect([...there]).toEqual([keys.cluster, keys.unit('new.service')]);
  expect(reads).toBe(1);
  await informer.close();
});

test('the check of a silent range is postponed by an event in another, and by a slow answer', async () => {
  const memory = new MemoryStore();
  const connected = memory.connect('test');
  let reads = 0;
  const store: Store = {
    ...connected,
    txn: (txn) => {
      reads += 1;
      return connected.txn(txn);
    },
  };
  let now = 0;
  let answer = (_revision: number, _tookMs?: number): void => undefined;
  const informer = informerOf(store, {
    ranges: [singleKeyRange(keys.cluster), singleKeyRange(keys.unit('a.service'))],
    apply: () => undefined,
    backsOffWhenBusy: true,
    clock: { ...clock, monotonic: () => now },
    contact: {
      onRevision: (listener) => {
        answer = (revision, tookMs = 0) => listener(revision, tookMs);
        return () => undefined;
      },
    },
  });
  informer.start();
  await until('it to be current', () => informer.syncedSince !== null);
  memory.put('/muster/unit/other.service', '');
  answer(memory.revision);
  now = 4_000;
  memory.put(keys.unit('a.service'), '');
  await until('the event', () => informer.revision === memory.revision);
  reads = 0;
  const checks = [6_000, 9_000].map((ms) => {
    now = ms;
    answer(memory.revision);
    return reads;
  });
  expect(checks).toEqual([0, 1]);

  now = 10_000;
  await until('the slow check', () => informer.completeTo === memory.revision);
  memory.put('/muster/unit/other.service', 'again');
  const later = [11_000, 34_000, 35_000].map((ms) => {
    now = ms;
    answer(memory.revision);
    return reads;
  });
  expect(later).toEqual([1, 1, 2]);

  await until('the quick check', () => informer.completeTo === memory.revision);
  memory.put('/muster/unit/other.service', 'once more');
  const afterSlowResponses = [40_000, 64_000, 65_000].map((ms) => {
    now = ms;
    answer(memory.revision, 1_000);
    return reads;
  });
  expect(afterSlowResponses).toEqual([2, 2, 3]);
  await informer.close();
});

test('a watch that is behind but delivers causes no full read', async () => {
  const memory = new MemoryStore();
  const direct = memory.connect('test');
  const virtual = new VirtualClock();
  let dueAt = 0;
  const watch: Store['watch'] = (ranges, listener) =>
    direct.watch(ranges, {
      ...listener,
      events: (...batch) => virtual.after((dueAt += 300), () => listener.events(...batch)),
    });
  let reads = 0;
  const informer = informerOf(
    { ...direct, watch },
    { ranges: [keys.all], apply: () => undefined, onRead: () => (reads += 1), clock: virtual },
  );
  informer.start();
  await until('it to be current', () => informer.syncedSince !== null);
  for (let i = 0; i < 5; i += 1) {
    memory.put(keys.unit('a.service'), String(i));
    await until('the event', () => dueAt > 300 * i);
  }
  await Promise.all([informer.atLeast(memory.revision, 2_000), virtual.advance(2_000)]);
  expect(reads).toBe(1);
  await informer.close();
});

test.each([
  ['after one slow response', [2_000], true, 0],
  ['while etcd recovers', [2_000, 2_000], true, 5_000],
  ['while etcd stays slow', [2_000, 2_000], true, 25_000],
  ['that must not wait', [2_000, 2_000], false, 0],
])('a full read %s', async (_, responses, mayWait, waitMs) => {
  const memory = new MemoryStore();
  const virtual = new VirtualClock();
  let answer = (_revision: number, _tookMs: number): void => undefined;
  const readAt: number[] = [];
  const informer = informerOf(memory.connect('test'), {
    ranges: [singleKeyRange(keys.cluster)],
    apply: () => undefined,
    clock: virtual,
    onRead: () => readAt.push(virtual.monotonic()),
    contact: {
      onRevision: (listener) => {
        answer = listener;
        return () => undefined;
      },
    },
  });
  informer.start();
  await until('it to be current', () => informer.syncedSince !== null);
  for (const tookMs of responses) answer(memory.revision, tookMs);
  if (waitMs === 5_000) virtual.after(4_900, () => answer(memory.revision, 5));
  informer.resync({ mayWait });
  await virtual.advance(30_000);
  expect(readAt).toEqual([0, waitMs]);
  await informer.close();
});

test('the response of an older store does not show that the cache is current', async () => {
  const memory = new MemoryStore();
  memory.put('/muster/unit/a.service', 'a');
  const store = { ...memory.connect('test') };
  const informer = informerOf(store, { ranges: [keys.all], apply: () => undefined });
  informer.start();
  await until('it to be current', () => informer.syncedSince !== null);
  expect(await informer.isCurrent()).toBe(true);
  store.txn = (request) => new MemoryStore().connect('test').txn(request);
  expect(await informer.isCurrent()).toBe(false);
  await informer.close();
});

test('a response that arrives after the watch broke does not show that the cache is current', async () => {
  const memory = new MemoryStore();
  const direct = memory.connect('test');
  const store = { ...direct };
  const informer = informerOf(store, { ranges: [keys.all], apply: () => undefined });
  informer.start();
  await until('it to be current', () => informer.syncedSince !== null);
  const since = informer.syncedSince;
  store.txn = async (request) => {
    store.txn = (each) => direct.txn(each);
    memory.breakWatches();
    await until('a new watch', () => ![null, since].includes(informer.syncedSince));
    return direct.txn(request);
  };
  expect(await informer.isCurrent()).toBe(false);
  expect(await informer.isCurrent()).toBe(true);
  await informer.close();
});
