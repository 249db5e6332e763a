import type { Clock } from './clock.ts';
import { Semaphore } from './semaphore.ts';

/** A clock that the test moves forward. */
function manualClock(): Clock & { advance(ms: number): void } {
  let now = 0;
  let sleepers: { until: number; wake: () => void }[] = [];
  return {
    now: () => now,
    monotonic: () => now,
    sleep: (ms, signal) =>
      new Promise((resolve) => {
        sleepers.push({ until: now + ms, wake: resolve });
        signal.addEventListener('abort', () => resolve());
      }),
    advance: (ms) => {
      now += ms;
      const due = sleepers.filter((sleeper) => sleeper.until <= now);
      sleepers = sleepers.filter((sleeper) => sleeper.until > now);
      for (const sleeper of due) sleeper.wake();
    },
  };
}

/** Requests `count` permits. `granted` lists the granted ones in order. */
function acquireAll(semaphore: Semaphore, count: number) {
  const granted: number[] = [];
  const permits = Array.from({ length: count }, async (_, index) => {
    const permit = await semaphore.acquire();
    granted.push(index);
    return permit;
  });
  return { granted, permits };
}

const settled = () => new Promise(setImmediate);

test('the limit holds, and waiting callers get their permits in order', async () => {
  const semaphore = new Semaphore({ maxPermits: 2 });
  const { granted, permits } = acquireAll(semaphore, 4);
  await settled();
  expect(granted).toEqual([0, 1]);
  const first = await permits[0];
  first?.release();
  first?.release();
  await settled();
  expect(granted).toEqual([0, 1, 2]);
  semaphore.releaseAll();
  await settled();
  expect(granted).toEqual([0, 1, 2, 3]);
});

test('a permit that is held too long expires', async () => {
  const clock = manualClock();
  const semaphore = new Semaphore({ maxPermits: 2, expiry: { ms: 5_000, clock } });
  const { granted } = acquireAll(semaphore, 5);
  await settled();
  expect(granted).toEqual([0, 1]);
  clock.advance(4_999);
  await settled();
  expect(granted).toEqual([0, 1]);
  clock.advance(1);
  await settled();
  expect(granted).toEqual([0, 1, 2, 3]);
  clock.advance(5_000);
  await settled();
  expect(granted).toEqual([0, 1, 2, 3, 4]);
});

test('run releases its permit after a failure', async () => {
  const semaphore = new Semaphore({ maxPermits: 1 });
  await expect(semaphore.run(() => Promise.reject(new Error('no')))).rejects.toThrow('no');
  expect(await semaphore.run(async () => 'yes')).toBe('yes');
});
