import { getEventListeners } from 'node:events';
import { VirtualClock } from '../testing/virtual-clock.ts';
import { realTimer, withTimeout } from './timeout.ts';

const never = new Promise<never>(() => undefined);

describe('withTimeout', () => {
  test('returns the result, and leaves no timer and no listener', async () => {
    const timers: AbortSignal[] = [];
    const sleep = (_ms: number, timer: AbortSignal): Promise<void> => {
      timers.push(timer);
      return never;
    };
    const { signal } = new AbortController();
    expect(await withTimeout(Promise.resolve('done'), 100, { sleep }, signal)).toBe('done');
    expect(timers.map((timer) => timer.aborted)).toEqual([true]);
    expect(getEventListeners(signal, 'abort')).toEqual([]);
  });

  test('rejects if the work fails', async () => {
    const work = Promise.reject(new Error('failed'));
    await expect(withTimeout(work, 100, new VirtualClock())).rejects.toThrow('failed');
  });

  test('returns null at the timeout, and not earlier', async () => {
    const clock = new VirtualClock();
    const results: unknown[] = [];
    void withTimeout(never, 100, clock).then((result) => results.push(result));
    await clock.advance(99);
    expect(results).toEqual([]);
    await clock.advance(1);
    expect(results).toEqual([null]);
  });

  test('returns null if the signal aborts, or has aborted before the call', async () => {
    const controller = new AbortController();
    const wait = () => withTimeout(never, 100, new VirtualClock(), controller.signal);
    const earlier = wait();
    controller.abort();
    expect(await Promise.all([earlier, wait()])).toEqual([null, null]);
  });
});

describe('realTimer', () => {
  test('wakes after the delay, and leaves no listener', async () => {
    const { signal } = new AbortController();
    await realTimer.sleep(1, signal);
    expect(getEventListeners(signal, 'abort')).toEqual([]);
  });

  test('sleeps on if the delay is too long for setTimeout, until the signal aborts', async () => {
    const controller = new AbortController();
    const sleep = realTimer.sleep(2 ** 40, controller.signal).then(() => 'awake');
    expect(await withTimeout(sleep, 20, realTimer)).toBeNull();
    controller.abort();
    expect(await sleep).toBe('awake');
    await realTimer.sleep(2 ** 40, controller.signal);
  });
});
