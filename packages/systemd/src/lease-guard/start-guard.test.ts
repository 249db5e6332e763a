import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { waitForOldGuardToEnd } from './start-guard.ts';

test.each<[string, { activeMs: number; endingMs: number }, number]>([
  ['until the guard is no longer active', { activeMs: 300, endingMs: Infinity }, 300],
  ['until a new guard has started', { activeMs: Infinity, endingMs: 200 }, 200],
  ['not at all if the guard has ended', { activeMs: 0, endingMs: Infinity }, 0],
  ['for 5 s at most', { activeMs: Infinity, endingMs: Infinity }, 5_000],
])('a start waits %s', async (_, { activeMs, endingMs }, expectedMs) => {
  const clock = new VirtualClock();
  const began = clock.monotonic();
  const passedMs = (): number => clock.monotonic() - began;
  const calls = { property: async () => (passedMs() < activeMs ? 'active' : 'deactivating') };
  const waited = waitForOldGuardToEnd(calls, clock, () => passedMs() < endingMs).then(passedMs);
  await clock.advance(10_000);
  expect(await waited).toBe(expectedMs);
});
