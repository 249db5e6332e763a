import { VirtualClock } from '@muster/core/testing';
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
