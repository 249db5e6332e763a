import type { LeaseTerm } from '@muster/core/model/lease-term';
import type { Clock } from '@muster/core/runtime/clock';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { MemoryIdentityStore, MemoryLeaseStore, silentLog } from '../fake-registry.ts';
import { MemoryStore } from '../memory/memory-store.ts';
import { openRegistryOn } from '../registry.ts';
import type { Registry } from '../registry.ts';
import { get, MemberUnavailableError, singleKeyRange } from '../store/store.ts';
import type { Store, StoredKey, Txn } from '../store/store.ts';
import { facts } from '../testing/fixture.ts';

const presenceKey = '/muster/machine/a';
const stateKey = '/muster/state/a/web.service';
const never = new AbortController().signal;

let clock: VirtualClock;
let memory: MemoryStore;
let direct: Store;
let registry: Registry;
let leaseStore: MemoryLeaseStore;
let raftTerm: number;
/** Handles the next write of the presence in place of the store. */
let intercept: ((txn: Txn) => ReturnType<Store['txn']>) | null;
let before: { presence: StoredKey; state: StoredKey };

async function read(key: string): Promise<StoredKey> {
  const stored = (await direct.txn({ success: [get(singleKeyRange(key))] })).gets[0]?.keys[0];
  if (stored === undefined) throw new Error(`${key} does not exist`);
  return stored;
}

function elect({ answers }: { answers: boolean }): void {
  raftTerm += 1;
  memory.members.list = [true, true, answers].map((does, i) => {
    return { id: `${i}`, name: `${i}`, hosts: [], isLearner: false, answers: does };
  });
}

function open(time: Clock): Registry {
  const store: Store = {
    ...direct,
    grantLease: async (ttl) => ({ ...(await direct.grantLease(ttl)), raftTerm }),
    renewLease: async (lease, ms) => ({ ...(await direct.renewLease(lease, ms)), raftTerm }),
    txn: (txn) => {
      const isPresence = txn.success.some((op) => op.type === 'put' && op.key === presenceKey);
      const handle = intercept;
      if (!isPresence || handle === null) return direct.txn(txn);
      intercept = null;
      return handle(txn);
    },
  };
  const knownStore = new MemoryIdentityStore();
  const common = { prefix: '/muster', machineId: 'a', log: silentLog() };
  return openRegistryOn(store, { ...common, clock: time, knownStore });
}

/** The former leader ends the lease that it knows. */
async function expectToSurviveFormerLeader(): Promise<void> {
  await direct.revokeLease(before.presence.lease ?? '');
  await clock.advance(30_000);
  const { createRevision } = before.presence;
  expect(await read(presenceKey)).toMatchObject({
    createRevision,
    lease: registry.presence.session(),
  });
}

beforeEach(async () => {
  clock = new VirtualClock();
  memory = new MemoryStore({ clock });
  direct = memory.connect('a');
  raftTerm = 2;
  intercept = null;
  leaseStore = new MemoryLeaseStore();
  registry = open(clock);
  void registry.presence.register(facts('a'), { ttlSeconds: 8, leaseStore });
  await clock.advance(5_000);
  const lease = registry.presence.session();
  await direct.txn({ success: [{ type: 'put', key: stateKey, value: '{}', lease }] });
  before = { presence: await read(presenceKey), state: await read(stateKey) };
});
afterEach(async () => {
  const closing = registry.close();
  await clock.advance(10_000);
  await closing;
});

test('after an election beside a silent member, its records outlive the old lease', async () => {
  const sessions: (string | null)[] = [];
  registry.presence.onChange(() => sessions.push(registry.presence.session()));
  elect({ answers: false });
  await clock.advance(3_000);
  await expectToSurviveFormerLeader();
  const { lease } = await read(presenceKey);
  expect(sessions).toEqual([lease]);
  expect(await read(stateKey)).toMatchObject({
    createRevision: before.state.createRevision,
    lease,
  });
  expect(await leaseStore.load()).toMatchObject({ leaseId: lease });
});

test('an election in which all members answer causes no write', async () => {
  const { writes } = memory;
  elect({ answers: true });
  await clock.advance(60_000);
  expect(memory.writes).toBe(writes);
});

test('a disk that is full keeps the machine on its lease, until there is space', async () => {
  // oxlint-disable-next-line jest/no-restricted-jest-methods -- this test needs another result of one method
  const save = jest.spyOn(leaseStore, 'save').mockRejectedValue(new Error('ENOSPC'));
  elect({ answers: false });
  await clock.advance(30_000);
  expect(await read(presenceKey)).toEqual(before.presence);
  expect(save.mock.calls.length).toBeLessThan(10);
  save.mockRestore();
  await clock.advance(13_000);
  await expectToSurviveFormerLeader();
});

test('a musterd that is restarted right after the election takes a new lease, too', async () => {
  await registry.presence.close();
  elect({ answers: false });
  const former = registry;
  registry = open(clock);
  void registry.presence.register(facts('a'), { ttlSeconds: 8, leaseStore });
  void former.close();
  await clock.advance(3_000);
  await expectToSurviveFormerLeader();
});

test('a stop during the exchange leaves the machine and its states parked', async () => {
  intercept = (txn) => {
    void registry.presence.park(600);
    return direct.txn(txn);
  };
  elect({ answers: false });
  await clock.advance(60_000);
  const { lease, value } = await read(presenceKey);
  expect(JSON.parse(value)).toMatchObject({ awaySince: expect.any(Number) });
  expect(await read(stateKey)).toMatchObject({ lease });
});

test('a record that changes meanwhile keeps its change', async () => {
  intercept = async (txn) => {
    await registry.presence.update({ ...facts('a'), hostname: 'renamed' });
    return direct.txn(txn);
  };
  elect({ answers: false });
  await clock.advance(5_000);
  await expectToSurviveFormerLeader();
  expect((await read(presenceKey)).value).toContain('renamed');
});

test.each(['at once', 'late', 'never'])(
  'a write without an answer that arrives %s leaves the record on the lease that is renewed',
  async (when) => {
    intercept = async (txn) => {
      if (when === 'at once') await direct.txn(txn);
      if (when === 'late') clock.after(3_000, () => void direct.txn(txn));
      throw new MemberUnavailableError('no answer');
    };
    elect({ answers: false });
    await clock.advance(3_000);
    await expectToSurviveFormerLeader();
  },
);

test('while the answer is awaited, renewals of the old lease do not extend the term', async () => {
  const terms: LeaseTerm[] = [];
  let sentAt = Number.NaN;
  intercept = async (txn) => {
    sentAt = clock.monotonic();
    registry.agent.onLease((term) => terms.push(term));
    const result = await direct.txn(txn);
    await clock.sleep(6_000, never);
    return result;
  };
  elect({ answers: false });
  await clock.advance(6_000);
  expect(terms.map((term) => term.sentAt)).toEqual([sentAt, sentAt]);
});
