import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { silentLog } from '../../../registry/src/fake-registry.ts';
import { watchForAddressLoss } from './watch-address.ts';

/** @param phases - whether the machine has its address, and for how many seconds */
async function reportsOf(...phases: readonly (readonly [boolean, number])[]): Promise<boolean[]> {
  const clock = new VirtualClock();
  const stop = new AbortController();
  const reports: boolean[] = [];
  let has = phases[0]?.[0] ?? true;
  const watch = watchForAddressLoss(
    {
      address: '10.0.0.1',
      clock,
      log: silentLog(),
      hasAddress: async () => has,
      onChange: async (isLost) => void reports.push(isLost),
    },
    stop.signal,
  );
  for (const [now, seconds] of phases) {
    has = now;
    await clock.advance(seconds * 1000);
  }
  stop.abort();
  await watch;
  return reports;
}

test('an address that comes late, or is gone for a moment again and again, is not lost', async () => {
  expect(await reportsOf([false, 10], [true, 5], [false, 10], [true, 5], [false, 10])).toEqual([]);
});

test('a lost address is reported once, and so is its return', async () => {
  expect(await reportsOf([true, 1], [false, 16])).toEqual([true]);
  expect(await reportsOf([false, 600], [true, 600])).toEqual([true, false]);
});
