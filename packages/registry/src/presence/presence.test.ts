import { leaseDeadlines } from '@muster/core/model/lease-term';
import type { Machine } from '@muster/core/model/machine';
import type { Clock } from '@muster/core/runtime/clock';
import { StoreUnavailableError } from '@muster/core/runtime/errors';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { MemoryIdentityStore, MemoryLeaseStore, silentLog } from '../fake-registry.ts';
import { MemoryStore } from '../memory/memory-store.ts';
import { openRegistryOn } from '../registry.ts';
import type { Registry } from '../registry.ts';
import { FailoverStore } from '../store/failover-store.ts';
import type { MemberConnection } from '../store/member-choice.ts';
import { get, MemberUnavailableError, singleKeyRange } from '../store/store.ts';
import type { Delete, Put, LeaseRenewal, Store } from '../store/store.ts';
import { facts, placing } from '../testing/fixture.ts';

const ttlMs = 8_000;
/** Units with OnPartition=stop are stopped when the last answered renewal is this old. */
const { stopAt } = leaseDeadlines({ sentAt: 0, ttlMs });

/** How the network treats renewals. */
interface Network {
  /** Time from sending a renewal to its answer. */
  readonly answerMs: number;
  /**
   * How many renewals in a row are lost after the first 20 s, and whether the request or the answer
   * is lost.
   */
  readonly lost?: { readonly count: number; readonly what: 'request' | 'answer' };
}

const never = new AbortController().signal;

/**
 * Returns a store behind a slow or lossy connection. `sent` lists the times at which renewals were
 * sent.
 */
function behind(clock: Clock, { answerMs, lost }: Network): { store: Store; sent: number[] } {
  const store = memory(clock);
  const sent: number[] = [];
  let lostYet = 0;
  const isLost = (attempt: number): boolean => {
    const begins = lostYet > 0 || (attempt === 0 && clock.monotonic() > 20_000);
    return lost !== undefined && begins && (lostYet += 1) <= lost.count;
  };
  const renewLease = async (
    lease: string,
    deadlineMs: number,
    attempt = 0,
  ): Promise<LeaseRenewal> => {
    sent.push(clock.monotonic());
    const what = isLost(attempt) ? lost?.what : 'none';
    const halfMs = Math.min(answerMs / 2, deadlineMs);
    await clock.sleep(halfMs, never);
    const renewal = what === 'request' ? null : await store.renewLease(lease, deadlineMs);
    const isAnswered = what === 'none' && answerMs < deadlineMs;
    await clock.sleep((isAnswered ? answerMs : deadlineMs) - halfMs, never);
    if (renewal !== null && isAnswered) return renewal;
    throw new StoreUnavailableError('no answer');
  };
  return { store: { ...store, renewLease }, sent };
}

function memory(clock: Clock): Store {
  return new MemoryStore({ clock }).connect('a');
}

/**
 * Keeps a machine registered on this store for 90 s.
 * @returns the greatest age that the last answered renewal reached, in ms
 */
async function maxRenewalAge(clock: VirtualClock, store: Store): Promise<number> {
  const registry = open(clock, store);
  let renewedAt = clock.monotonic();
  let oldestMs = 0;
  registry.agent.onLease(({ sentAt }) => {
    oldestMs = Math.max(oldestMs, clock.monotonic() - renewedAt);
    renewedAt = sentAt;
  });
  await clock.advance(90_000);
  await close(clock, registry);
  return oldestMs;
}

/** Opens a registry and starts to register its machine. */
function open(clock: VirtualClock, store: Store): Registry {
  const registry = openRegistryOn(store, {
    prefix: '/muster',
    machineId: 'a',
    clock,
    log: silentLog(),
    knownStore: new MemoryIdentityStore(),
  });
  const leaseStore = new MemoryLeaseStore();
  void registry.presence.register(facts('a'), { ttlSeconds: ttlMs / 1000, leaseStore });
  return registry;
}

async function close(clock: VirtualClock, registry: Registry): Promise<void> {
  const closing = registry.close();
  await clock.advance(10_000);
  await closing;
}

/** Returns the write that gives the machine a unit with `OnPartition=stop`. */
function boundUnit(): Put {
  const [assignment] = placing('db.service', 'a', { unitRevision: 1, placementRevision: 0 }).assign;
  const value = JSON.stringify({ ...assignment, onPartition: 'stop' });
  return { type: 'put', key: '/muster/assignment/a/db.service', value, lease: null };
}

/** Returns the times between consecutive renewals. */
function gapsOf(sent: readonly number[]): number[] {
  return sent.slice(1).map((at, i) => at - (sent[i] ?? 0));
}

test.each([0, 300])(
  'a lease is renewed every 2 s and no renewal is repeated when answers take %d ms',
  async (answerMs) => {
    const clock = new VirtualClock({ turns: 1 });
    const { store, sent } = behind(clock, { answerMs });
    await maxRenewalAge(clock, store);
    const gaps = gapsOf(sent);
    expect(gaps.length).toBeGreaterThan(40);
    expect(new Set(gaps)).toEqual(new Set([2_000]));
  },
);

test('a lease is renewed every second while the machine has a unit with OnPartition=stop', async () => {
  const clock = new VirtualClock({ turns: 1 });
  const { store, sent } = behind(clock, { answerMs: 0 });
  const registry = open(clock, store);
  const bound = boundUnit();
  const gapsAfter = async (op: Put | Delete): Promise<Set<number>> => {
    await store.txn({ success: [op] });
    await clock.advance(3_000);
    sent.length = 0;
    await clock.advance(10_000);
    return new Set(gapsOf(sent));
  };
  expect(await gapsAfter(bound)).toEqual(new Set([1_000]));
  expect(await gapsAfter({ type: 'delete', key: bound.key })).toEqual(new Set([2_000]));
  await close(clock, registry);
});

test.each([900, 1_500, 1_950])(
  'renewals do not become rarer when answers take %d ms',
  async (answerMs) => {
    const clock = new VirtualClock({ turns: 1 });
    const { store, sent } = behind(clock, { answerMs });
    expect(await maxRenewalAge(clock, store)).toBeLessThan(stopAt);
    const gaps = gapsOf(sent);
    expect(Math.max(...gaps)).toBeLessThanOrEqual(2_000);
    expect(Math.min(...gaps)).toBeGreaterThanOrEqual(50);
  },
);

// docs/internals/partition-proof.md contains this table.
describe.each(['request', 'answer'] as const)('with the %s of renewals lost', (what) => {
  const stood = [
    [1, 1_550],
    [2, 1_150],
    [3, 750],
    [4, 350],
  ] as const;

  test.each(stood)(
    '%d lost renewals in a row stop no unit when answers take %d ms',
    async (count, answerMs) => {
      const clock = new VirtualClock({ turns: 1 });
      const { store } = behind(clock, { answerMs, lost: { count, what } });
      await store.txn({ success: [boundUnit()] });
      expect(await maxRenewalAge(clock, store)).toBeLessThan(stopAt);
    },
  );

  test.each(stood)(
    '%d lost renewals in a row cost no other machine its lease when answers take %d ms',
    async (count, answerMs) => {
      const clock = new VirtualClock({ turns: 1 });
      const { store } = behind(clock, { answerMs, lost: { count, what } });
      const oldestMs = await maxRenewalAge(clock, store);
      expect(oldestMs).toBeLessThan(ttlMs);
      expect(oldestMs).toBeGreaterThan(2_000 + answerMs);
    },
  );

  test('ten lost renewals in a row stop units', async () => {
    const clock = new VirtualClock({ turns: 1 });
    const { store } = behind(clock, { answerMs: 350, lost: { count: 10, what } });
    await store.txn({ success: [boundUnit()] });
    expect(await maxRenewalAge(clock, store)).toBeGreaterThanOrEqual(stopAt);
  });
});

test('the lease term begins when the answered renewal was sent', async () => {
  const clock = new VirtualClock({ turns: 1 });
  const { store, sent } = behind(clock, { answerMs: 40, lost: { count: 2, what: 'answer' } });
  const registry = open(clock, store);
  const terms: number[] = [];
  registry.agent.onLease(({ sentAt }) => terms.push(sentAt));
  await clock.advance(26_000);
  const lostAt = sent.find((at) => at > 20_000) ?? 0;
  expect(sent.filter((at) => at >= lostAt).slice(0, 3)).toEqual(
    [0, 400, 800].map((ms) => lostAt + ms),
  );
  expect(terms.find((at) => at > 20_000)).toBe(lostAt + 800);
  await close(clock, registry);
});

test('members that hang delay only the first renewal', async () => {
  const clock = new VirtualClock({ turns: 1 });
  const store = memory(clock);
  const asked = [0, 0, 0];
  const hang = async (): Promise<never> => {
    await clock.sleep(2_000, never);
    throw new MemberUnavailableError('no answer');
  };
  const all = asked.map((_, i): MemberConnection => ({
    ...store,
    endpoint: `member ${i}`,
    txn: (txn) => (i === 2 ? store.txn(txn) : hang()),
    renewLease: (lease, deadlineMs) => {
      asked[i] = (asked[i] ?? 0) + 1;
      return i === 2 ? store.renewLease(lease, deadlineMs) : hang();
    },
  }));
  const members = new FailoverStore({ all, clock, probeKey: '/' });
  const renewLease = members.renewLease.bind(members);
  expect(await maxRenewalAge(clock, { ...store, renewLease })).toBeLessThan(stopAt);
  // Only the first renewal tried the members that hang.
  expect(Math.max(...asked.slice(0, 2))).toBeLessThanOrEqual(2);
  expect(asked[2]).toBeGreaterThan(40);
});

test('renewals do not wait for a check of the record that hangs', async () => {
  const clock = new VirtualClock({ turns: 1 });
  const store = memory(clock);
  let isRegistered = false;
  const txn: Store['txn'] = async (asked) => {
    const readsRecord = asked.success.some(
      (op) => op.type === 'get' && op.range.key.includes('/machine/'),
    );
    if (readsRecord && isRegistered) {
      await clock.sleep(6_000, never);
      throw new StoreUnavailableError('no answer');
    }
    const result = await store.txn(asked);
    isRegistered ||= asked.success.some((op) => op.type === 'put' && op.key.includes('/machine/'));
    return result;
  };
  expect(await maxRenewalAge(clock, { ...store, txn })).toBeLessThanOrEqual(2_000);
});

test.each([
  ['park', [true]],
  ['handOver', []],
] as const)(
  'an outage of 2 s at the end of musterd does not prevent its %s',
  async (how, isAway) => {
    const clock = new VirtualClock();
    const store = new MemoryStore({ clock });
    const registry = open(clock, store.connect('a'));
    await clock.advance(1_000);
    store.outage(true);
    const leaving = how === 'park' ? registry.presence.park(600) : registry.presence.handOver();
    await clock.advance(2_000);
    store.outage(false);
    await clock.advance(500);
    await leaving;
    const { gets } = await store
      .connect('b')
      .txn({ success: [get(singleKeyRange('/muster/machine/a'))] });
    const stored = gets[0]?.keys.map(({ value }) => JSON.parse(value) as Machine) ?? [];
    expect(stored.map(({ awaySince }) => awaySince !== null)).toEqual(isAway);
    await close(clock, registry);
  },
);

test('a longer outage ends the attempts', async () => {
  const clock = new VirtualClock();
  const store = new MemoryStore({ clock });
  const registry = open(clock, store.connect('a'));
  await clock.advance(1_000);
  store.outage(true);
  const parked = registry.presence.park(600).catch((error: unknown) => error);
  await clock.advance(3_500);
  expect(await parked).toBeInstanceOf(StoreUnavailableError);
  await close(clock, registry);
});

test('a machine that has lost its lease registers again when etcd is no longer overloaded', async () => {
  const clock = new VirtualClock({ turns: 1 });
  const direct = memory(clock);
  let txnMs = 0;
  const txn: Store['txn'] = async (request) => {
    if (txnMs > 0) await clock.sleep(txnMs, never);
    return direct.txn(request);
  };
  const registry = open(clock, { ...direct, txn });
  await clock.advance(1_000);
  txnMs = 1_500;
  await Promise.all([direct.revokeLease(registry.presence.session() ?? ''), clock.advance(30_000)]);
  expect(registry.presence.session()).toBeNull();
  txnMs = 0;
  await clock.advance(10_000);
  expect(registry.presence.session()).not.toBeNull();
  await close(clock, registry);
});
