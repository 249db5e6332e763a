import type { RemoteCallOutcome } from '@muster/core/runtime/call-observer';
import { MemoryLeaseStore, openFakeRegistry } from '../fake-registry.ts';
import { MemoryStore } from '../memory/memory-store.ts';
import { storeWithMetrics } from './observed-store.ts';
import type { StoreMetricsObserver } from './observed-store.ts';
import { LeaseGoneError } from './store.ts';
import { facts, report, until } from '../testing/fixture.ts';

/** Counts the events by name, such as `call write ok`. */
class EventCounts implements StoreMetricsObserver {
  readonly counts = new Map<string, number>();
  readonly call = (operation: string) => (result: RemoteCallOutcome) =>
    this.#add(`call ${operation} ${result}`);
  readonly contact = (isUnbroken: boolean): void => this.#add(`contact ${isUnbroken}`);
  readonly watchOpened = (): void => this.#add('watch opened');
  readonly watchFailed = (): void => this.#add('watch failed');
  readonly fullRead = (): void => this.#add('full read');
  readonly leaseRenewal = (result: string): void => this.#add(`renewal ${result}`);

  of(what: string): number {
    return this.counts.get(what) ?? 0;
  }

  #add(what: string): void {
    this.counts.set(what, this.of(what) + 1);
  }
}

test('calls, watches, full reads and renewals are reported with their results', async () => {
  const store = new MemoryStore();
  const counts = new EventCounts();
  const registry = openFakeRegistry(store, { machineId: 'a', observer: counts });
  expect([registry.revision(), registry.isTrusted()]).toEqual([null, true]);
  await registry.presence.register(facts('a'), {
    ttlSeconds: 4,
    leaseStore: new MemoryLeaseStore(),
  });
  await until('the first read and its stream', () => counts.of('watch opened') === 1);
  expect(counts.of('full read')).toBe(1);
  expect(counts.of('call lease-grant ok')).toBe(1);
  const active = new Map([['x.service', report('x.service')]]);
  // The first call sends one extra write, which starts the sequence of writes.
  await registry.agent.publishStates(active);
  const writes = counts.of('call write ok');
  await registry.agent.publishStates(active);
  expect(counts.of('call write ok')).toBe(writes + 1);
  await until('a renewal', () => counts.of('renewal renewed') > 0);
  expect(counts.of('call lease-renew ok')).toBe(counts.of('renewal renewed'));
  expect(registry.revision()).toBeGreaterThan(0);

  store.outage(true, 'a');
  const states = new Map([['x.service', report('x.service', { subState: 'exited' })]]);
  await expect(registry.agent.publishStates(states)).rejects.toThrow('etcd does not answer');
  expect(counts.of('call write unanswered')).toBe(1);
  await until('a renewal without answer', () => counts.of('renewal unanswered') > 0);
  expect(counts.of('watch failed')).toBeGreaterThan(0);
  store.outage(false, 'a');
  await until('another stream', () => counts.of('watch opened') > 1);
  await until('contact again', () => counts.of('contact true') > 1);
  expect([counts.of('contact true'), counts.of('contact false')]).toEqual([2, 1]);

  store.expireLease('a');
  await until('the end of the lease to be noticed', () => counts.of('renewal gone') === 1);
  store.wipe();
  await until('distrust', () => !registry.isTrusted());
  expect(registry.revision()).toBeNull();
  await registry.close();
});

test('a refusal is not reported as a missing answer', async () => {
  const counts = new EventCounts();
  const store = storeWithMetrics(counts, new MemoryStore().connect('a'));
  const put = { type: 'put', key: '/a', value: '', lease: 'no such lease' } as const;
  await expect(store.txn({ success: [put] })).rejects.toThrow(LeaseGoneError);
  expect([...counts.counts]).toEqual([['call write refused', 1]]);
});
