import { VirtualClock } from '../testing/virtual-clock.ts';
import { runPeriodically } from './periodic.ts';

test.each([
  ['at once', {}, [0, 130, 260]],
  ['after its own pause', { firstAfterMs: 50 }, [50, 180]],
])('the first run starts %s, and each pause counts from the end of a run', async (_, first, at) => {
  const clock = new VirtualClock();
  const stop = new AbortController();
  const { signal } = stop;
  const began = clock.monotonic();
  const starts: number[] = [];
  const running = runPeriodically({ clock, everyMs: 100, signal, ...first }, async () => {
    starts.push(clock.monotonic() - began);
    await clock.sleep(30, signal);
  });
  await clock.advance(300);
  stop.abort();
  await running;
  expect(starts).toEqual(at);
});

test('nothing runs if the signal aborts during the first pause', async () => {
  const stop = new AbortController();
  const period = { clock: new VirtualClock(), everyMs: 100, firstAfterMs: 100 };
  const work = jest.fn();
  const running = runPeriodically({ ...period, signal: stop.signal }, work);
  stop.abort();
  await running;
  expect(work).not.toHaveBeenCalled();
});

test('a run that fails ends the loop', async () => {
  const period = { clock: new VirtualClock(), everyMs: 100, signal: new AbortController().signal };
  const work = (): Promise<void> => Promise.reject(new Error('failed'));
  await expect(runPeriodically(period, work)).rejects.toThrow('failed');
});
