import { VirtualClock } from '../testing/virtual-clock.ts';
import { forEachLimited, Mutex } from './concurrency.ts';

/** `task(ms)` takes that long, and records the time at which it ends. */
function setUp() {
  const clock = new VirtualClock();
  const ends: number[] = [];
  const task = async (ms: number): Promise<void> => {
    await clock.sleep(ms, new AbortController().signal);
    ends.push(clock.monotonic());
  };
  return { clock, ends, task };
}

describe('Mutex', () => {
  test('runs tasks one at a time, in the order of the calls', async () => {
    const { clock, ends, task } = setUp();
    const mutex = new Mutex();
    for (const ms of [30, 10, 20]) void mutex.run(() => task(ms));
    await clock.advance(100);
    expect(ends).toEqual([30, 40, 60]);
  });

  test('reports a failure only to the caller of the failed task', async () => {
    const mutex = new Mutex();
    const failed = mutex.run(() => Promise.reject(new Error('failed')));
    const idle = mutex.idle();
    const next = mutex.run(() => 'done');
    await expect(failed).rejects.toThrow('failed');
    expect(await Promise.all([idle, next])).toEqual([undefined, 'done']);
  });

  test('idle waits for earlier tasks, but not for later ones', async () => {
    const { clock, task } = setUp();
    const mutex = new Mutex();
    void mutex.run(() => task(10));
    const idleAt = mutex.idle().then(() => clock.monotonic());
    void mutex.run(() => task(10));
    await clock.advance(100);
    expect(await idleAt).toBe(10);
  });
});

describe('forEachLimited', () => {
  test('starts the next item as soon as one of the running tasks ends', async () => {
    const { clock, ends, task } = setUp();
    const doneAt = forEachLimited([50, 10, 10, 10], 2, task).then(() => clock.monotonic());
    await clock.advance(100);
    expect([ends, await doneAt]).toEqual([[10, 20, 30, 50], 50]);
  });

  test('resolves for an empty list', async () => {
    await expect(forEachLimited([], 2, setUp().task)).resolves.toBeUndefined();
  });

  test('rejects with the first failure', async () => {
    const done = forEachLimited(['a', 'b'], 2, (item) => Promise.reject(new Error(item)));
    await expect(done).rejects.toThrow('a');
  });
});
