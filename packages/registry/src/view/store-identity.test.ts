import type { EtcdIdentityRecord } from '@muster/core/interfaces/local-state';
import type { RestoreHoldState } from '@muster/core/recovery/restore';
import { MemoryIdentityStore, silentLog } from '../fake-registry.ts';
import { MemoryStore } from '../memory/memory-store.ts';
import { encodeClusterIdRecord } from '../records/codec.ts';
import { createKeyBuilder } from '../records/keys.ts';
import { encodeRestore } from '../records/restore-codec.ts';
import { realClock } from '../store/real-clock.ts';
import { get, singleKeyRange } from '../store/store.ts';
import type { Store } from '../store/store.ts';
import { lastActedOnRevision, StoreIdentityCheck } from './store-identity.ts';

const keys = createKeyBuilder('/muster');
const restore = { id: 'wanted', firstRevision: 10 };
const accepted = { clusterId: 'c', revision: 9, restore, actedOn: 5 };
let store: MemoryStore;
let knownStore: MemoryIdentityStore;

beforeEach(() => {
  store = new MemoryStore({ clock: realClock() });
  store.put(keys.cluster, encodeClusterIdRecord('c', 1));
  knownStore = new MemoryIdentityStore();
});

function checkWith(known: EtcdIdentityRecord, objection?: () => Promise<string | null>) {
  knownStore.known = known;
  const common = { clock: realClock(), log: silentLog() };
  return new StoreIdentityCheck({
    store: store.connect('a'),
    keys,
    knownStore,
    objection,
    ...common,
  });
}

/** Returns a check that has trusted the store once. `calls` can be replaced afterwards. */
async function trustingCheck(): Promise<{ check: StoreIdentityCheck; calls: Store; real: Store }> {
  const real = store.connect('a');
  const calls = { ...real };
  const common = { clock: realClock(), log: silentLog() };
  const check = new StoreIdentityCheck({ store: calls, keys, knownStore, ...common });
  await check.verify();
  return { check, calls, real };
}

function writeRestore(id: string, hold: RestoreHoldState): void {
  const facts = { fileHash: null, savedAt: 0, at: 0, server: 's', machines: [], isForced: false };
  const text = encodeRestore({ ...facts, ...restore, id, hold });
  do store.put(keys.restore, text);
  while (store.revision < restore.firstRevision);
}

test('only the store of the accepted restore is trusted, also after others have answered', async () => {
  const check = checkWith(accepted);
  await expect(check.verify()).rejects.toThrow('not trusted');
  writeRestore('other', 'held');
  await expect(check.verify()).rejects.toThrow('not the etcd of the restore wanted');
  writeRestore('wanted', 'held');
  await check.verify();
  expect(check.isTrusted()).toBe(true);
});

test('a restore is noticed by a machine whose older musterd could not read the log', async () => {
  writeRestore('wanted', 'held');
  await expect(checkWith({ clusterId: 'c', revision: 5 }).verify()).rejects.toThrow('restored');
  // This machine has joined after the restore.
  await checkWith({ clusterId: 'c', revision: restore.firstRevision }).verify();
});

test('revisions count as acted on only after the hold', async () => {
  const check = checkWith(accepted);
  const actedOn = async (hold: RestoreHoldState): Promise<number | null> => {
    writeRestore('wanted', hold);
    await check.verify();
    await check.close();
    return knownStore.known && lastActedOnRevision(knownStore.known);
  };
  expect(await actedOn('held')).toBe(5);
  expect(await actedOn('over')).toBe(store.revision);
});

test('the highest revision outlasts the loss of trust', async () => {
  const check = checkWith({ clusterId: 'c', revision: 77 });
  await expect(check.verify()).rejects.toThrow('went back');
  await check.close();
  expect(knownStore.known && lastActedOnRevision(knownStore.known)).toBe(77);
});

test('an objection makes the right store untrusted', async () => {
  const check = checkWith({ clusterId: 'c', revision: 0 }, async () => 'it was restored elsewhere');
  await expect(check.verify()).rejects.toThrow('it was restored elsewhere');
  expect(check.revision()).toBeNull();
});

test('one stale read does not make the store untrusted, and its keys are not used', async () => {
  const { check, calls, real } = await trustingCheck();
  const reads = [get(singleKeyRange(keys.leader))];
  const stale = await real.txn({
    success: [get(singleKeyRange(keys.cluster)), get(singleKeyRange(keys.restore)), ...reads],
  });
  store.put(keys.leader, 'new');
  await check.verify();
  calls.txn = async () => {
    calls.txn = (txn) => real.txn(txn);
    return stale;
  };
  expect((await check.read(reads)).gets[0]?.keys[0]?.value).toBe('new');
  expect(check.isTrusted()).toBe(true);
});

test('a log position that is too low counts unless a second one corrects it', async () => {
  const { check, calls, real } = await trustingCheck();
  const right = await real.logPosition(keys.cluster);
  const low = { ...right, atLeast: -1000, atMost: -1000 };
  const positions = [low, right, low, { etcdCluster: right.etcdCluster }];
  calls.logPosition = async () => positions.shift() ?? right;
  await check.verify();
  await expect(check.verify()).rejects.toThrow('its log began again');
});

test('a check that began before the loss of trust does not restore it', async () => {
  const { check, calls, real } = await trustingCheck();
  const right = await real.logPosition(keys.cluster);
  calls.logPosition = async () => {
    calls.logPosition = async () => ({ ...right, etcdCluster: 'other' });
    await expect(check.verify()).rejects.toThrow('it is etcd cluster other');
    return right;
  };
  await expect(check.verify()).rejects.toThrow('it is etcd cluster other');
});
