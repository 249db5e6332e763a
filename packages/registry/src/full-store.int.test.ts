// needs: etcd
import { StoreFullError } from '@muster/core/runtime/errors';
import { EtcdStore } from './etcd/etcd-store.ts';
import { MemoryIdentityStore, MemoryLeaseStore, silentLog } from './fake-registry.ts';
import { realClock } from './store/real-clock.ts';
import { openRegistry } from './registry.ts';
import type { Registry } from './registry.ts';
import { startEtcd } from './testing/etcd.ts';
import type { TestEtcd } from './testing/etcd.ts';
import { facts, placing, report, unitWrite, until } from './testing/fixture.ts';

jest.setTimeout(60_000);

let etcd: TestEtcd;
let registry: Registry;
let watchFailures = 0;
beforeEach(async () => {
  etcd = await startEtcd({ flags: { 'quota-backend-bytes': String(16 << 20) } });
  watchFailures = 0;
  const ignore = (): void => undefined;
  registry = openRegistry({
    endpoints: [etcd.endpoint],
    prefix: '/muster',
    machineId: 'a',
    clock: realClock(),
    log: silentLog(),
    knownStore: new MemoryIdentityStore(),
    observer: {
      call: () => ignore,
      contact: ignore,
      watchOpened: ignore,
      watchFailed: () => (watchFailures += 1),
      fullRead: ignore,
      leaseRenewal: ignore,
    },
  });
}, 30_000);
afterEach(async () => {
  await registry.close();
  await etcd.stop();
});

async function fillStore(): Promise<void> {
  const store = new EtcdStore({ endpoints: [etcd.endpoint] });
  const value = 'x'.repeat(500_000);
  try {
    for (let i = 0; i < 100; i += 1) {
      const key = `/elsewhere/${i % 3}`;
      await store.txn({ success: [{ type: 'put', key, value, lease: null }] });
    }
    throw new Error('etcd took more than its quota');
  } catch (error) {
    if (!(error instanceof StoreFullError)) throw error;
  } finally {
    await store.close();
  }
}

test('with a full etcd the error says so, units can be destroyed, and leases are renewed', async () => {
  const { units, presence, agent, contact } = registry;
  await presence.register(facts('a'), { ttlSeconds: 3, leaseStore: new MemoryLeaseStore() });
  const [written] = await units.write([unitWrite('a.service')]);
  if (written?.type !== 'written') throw new Error('the unit was not written');
  const campaign = registry.campaign({ machine: 'a', apiUrl: null, ttlSeconds: 3 });
  const leadership = await campaign.lead(new AbortController().signal);
  if (leadership === null) throw new Error('nobody leads');
  const unitRevision = written.revision;
  await leadership.commit([placing('a.service', 'a', { unitRevision, placementRevision: 0 })]);
  await until('the assignment', () => agent.snapshot().assignments.length === 1);
  await agent.publishStates(new Map([['a.service', report('a.service')]]));
  const view = await units.cluster();
  const failuresBefore = watchFailures;

  await fillStore();
  const since = contact.unbrokenSince();
  await expect(units.write([unitWrite('b.service')])).rejects.toThrow(/is full.*alarm disarm/);
  // A client destroys the unit, the leader withdraws the assignment, and the machine removes the
  // state.
  const destroyedBy = { by: 'kim@10.0.0.9' };
  const destroy = { name: 'a.service', expect: unitRevision, set: null, destroyedBy };
  expect((await units.write([destroy]))[0]?.type).toBe('written');
  const placement = await until(
    'the placement to be seen',
    () => view.snapshot().placements.get('a.service') ?? null,
  );
  const withdrawal = {
    unit: 'a.service',
    unitRevision: 0,
    placementRevision: placement.modRevision,
    assign: [],
    withdraw: [{ machine: 'a', reason: 'it was destroyed' }],
    placement: null,
  };
  expect(await leadership.commit([withdrawal])).toEqual(['committed']);
  await until('the assignment to be gone', () => agent.snapshot().assignments.length === 0);
  // etcd refuses a new state, but not the removal of a state.
  const stopping = report('a.service', { activeState: 'deactivating' });
  await expect(agent.publishStates(new Map([['a.service', stopping]]))).rejects.toThrow(/is full/);
  expect(await agent.publishedUnits()).toEqual(['a.service']);
  await agent.publishStates(new Map([['a.service', null]]));
  await until('nothing of the unit to be left', () => {
    const { units: left, assignments, states } = view.snapshot();
    return left.size + assignments.size + states.size === 0;
  });

  // This is longer than a lease lasts without a renewal.
  const renewedFrom = contact.answeredAt() ?? 0;
  await until('renewals for 5 s', () => (contact.answeredAt() ?? 0) - renewedFrom > 5000);
  expect(presence.session()).not.toBeNull();
  expect(leadership.signal.aborted).toBe(false);
  expect(contact.unbrokenSince()).toBe(since);
  expect(watchFailures).toBe(failuresBefore);
}, 60_000);
