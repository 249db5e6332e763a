import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { MemoryIdentityStore, silentLog } from '../fake-registry.ts';
import { MemoryStore } from '../memory/memory-store.ts';
import { openRegistryOn } from '../registry.ts';
import { MemberUnavailableError } from '../store/store.ts';
import type { Store } from '../store/store.ts';

test('a leader that has given up does not wait for the end of its own lease', async () => {
  const clock = new VirtualClock();
  // Without a clock, leases of this store never end, as if an election had extended them.
  const direct = new MemoryStore().connect('a');
  let isElecting = true;
  const renewLease: Store['renewLease'] = (lease, deadlineMs) =>
    isElecting
      ? Promise.reject(new MemberUnavailableError('no'))
      : direct.renewLease(lease, deadlineMs);
  const knownStore = new MemoryIdentityStore();
  const options = { prefix: '/muster', machineId: 'a', clock, log: silentLog(), knownStore };
  const registry = openRegistryOn({ ...direct, renewLease }, options);
  const campaign = registry.campaign({ machine: 'a', apiUrl: null });
  const { signal } = new AbortController();
  const first = await campaign.lead(signal);
  await clock.advance(2_600);
  expect(first?.signal.aborted).toBe(true);
  isElecting = false;
  const second = await campaign.lead(signal);
  expect(second?.fence).toBeGreaterThan(first?.fence ?? Infinity);
  const closing = registry.close();
  await clock.advance(10_000);
  await closing;
}, 5_000);

test('a leader stays if each renewal is answered only just before its deadline', async () => {
  const clock = new VirtualClock();
  const direct = new MemoryStore().connect('a');
  const { signal } = new AbortController();
  const renewLease: Store['renewLease'] = (lease, deadlineMs) =>
    clock.sleep(900, signal).then(() => direct.renewLease(lease, deadlineMs));
  const knownStore = new MemoryIdentityStore();
  const options = { prefix: '/muster', machineId: 'a', clock, log: silentLog(), knownStore };
  const registry = openRegistryOn({ ...direct, renewLease }, options);
  const leadership = await registry.campaign({ machine: 'a', apiUrl: null }).lead(signal);
  await clock.advance(10_000);
  expect(leadership?.signal.aborted).toBe(false);
  await Promise.all([registry.close(), clock.advance(10_000)]);
});

test('a leader that resigns has not lost its term', async () => {
  const clock = new VirtualClock();
  const memory = new MemoryStore();
  const knownStore = new MemoryIdentityStore();
  const options = { prefix: '/muster', machineId: 'a', clock, log: silentLog(), knownStore };
  const registry = openRegistryOn(memory.connect('a'), options);
  const campaign = registry.campaign({ machine: 'a', apiUrl: null });
  const { signal } = new AbortController();
  const first = await campaign.lead(signal);
  await first?.resign();
  await campaign.lead(signal);
  expect(memory.value(`/muster/lost-term/${first?.fence}`) ?? null).toBeNull();
  await Promise.all([registry.close(), clock.advance(10_000)]);
});

describe('an extended lease', () => {
  /** @param change - replaces calls of the store of the first leader */
  async function setUp(change: (direct: Store, clock: VirtualClock) => Partial<Store>) {
    const clock = new VirtualClock();
    const memory = new MemoryStore({ clock });
    const { signal } = new AbortController();
    const direct = memory.connect('a');
    const options = { prefix: '/muster', clock, log: silentLog() };
    const open = (machineId: string, store: Store) =>
      openRegistryOn(store, { ...options, machineId, knownStore: new MemoryIdentityStore() });
    const a = open('a', { ...direct, ...change(direct, clock) });
    const leadership = await a
      .campaign({ machine: 'a', apiUrl: null, extendedTtlSeconds: 6 })
      .lead(signal);
    const b = open('b', memory.connect('b'));
    const next = b.campaign({ machine: 'b', apiUrl: null }).lead(signal);
    let replacedAt: number | null = null;
    void next.then((won) => (replacedAt = won && clock.monotonic()));
    const close = () => Promise.all([a.close(), b.close(), clock.advance(10_000)]);
    const advance = async (ms: number): Promise<void> => {
      for (let passed = 0; passed < ms; passed += 500) {
        await clock.advance(500);
        memory.expireOverdue();
      }
      await clock.advance(0);
    };
    return { advance, leadership, replacedAt: () => replacedAt, close };
  }

  test('outlasts renewals of 2 s, and ends in 6 s without any', async () => {
    let delayMs = 2_000;
    const { signal } = new AbortController();
    const { advance, leadership, replacedAt, close } = await setUp((direct, time) => ({
      renewLease: (lease, deadlineMs) =>
        time.sleep(Math.min(delayMs, deadlineMs), signal).then(() => {
          if (delayMs > deadlineMs) throw new MemberUnavailableError('no answer');
          return direct.renewLease(lease, deadlineMs);
        }),
    }));
    await leadership?.useLease('extended');
    await advance(30_000);
    expect([leadership?.signal.aborted, replacedAt()]).toEqual([false, null]);
    delayMs = Infinity;
    await advance(6_000);
    expect([leadership?.signal.aborted, replacedAt()]).toEqual([true, expect.any(Number)]);
    await close();
  });

  test.each([true, false])('survives a move without an answer; applied: %s', async (isApplied) => {
    let isLost = false;
    const { advance, leadership, replacedAt, close } = await setUp((direct) => ({
      txn: async (txn) => {
        if (!isLost) return direct.txn(txn);
        if (isApplied) await direct.txn(txn);
        throw new MemberUnavailableError('no answer');
      },
    }));
    for (isLost of [true, false]) {
      await leadership?.useLease('extended');
      await advance(20_000);
      expect([leadership?.signal.aborted, replacedAt()]).toEqual([false, null]);
    }
    await close();
  });
});
