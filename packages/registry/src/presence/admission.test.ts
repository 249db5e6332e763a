import { VirtualClock } from '@muster/core/testing';
import { readWhenPrompt } from './admission.ts';

/** Returns when the reads began. The last duration is repeated. */
async function readsWith(durations: readonly number[], fastestReadMs = 0): Promise<number[]> {
  const [clock, { signal }] = [new VirtualClock(), new AbortController()];
  const times: number[] = [];
  const read = async (): Promise<number> => {
    const ms = durations[times.length] ?? durations.at(-1) ?? 0;
    times.push(clock.monotonic());
    await clock.sleep(ms, signal);
    return times.length;
  };
  const result = readWhenPrompt({ clock, closing: signal }, { fastestReadMs, read });
  await clock.advance(600_000);
  expect(await result).toBe(times.length);
  return times;
}

test.each([
  ['a prompt etcd is read once', [500], [0]],
  ['an election causes no pause', [2_000, 5], [0, 2_000]],
  ['an overloaded etcd gets pauses', [3_000, 3_000, 1_000, 5], [0, 3_000, 10_000, 14_000]],
  ['an etcd that stays slow is accepted', [600], [0, 600, 3_000, 5_400, 7_800, 10_200]],
])('%s', async (_, durations, times) => {
  expect(await readsWith(durations)).toEqual(times);
});

test('a distant etcd is not taken for an overloaded one', async () => {
  expect(await readsWith([1_200], 700)).toEqual([0]);
});

test('closing ends the wait', async () => {
  const [clock, stop] = [new VirtualClock(), new AbortController()];
  const read = () => clock.sleep(3_000, stop.signal);
  const result = readWhenPrompt({ clock, closing: stop.signal }, { fastestReadMs: 0, read }).catch(
    String,
  );
  await clock.advance(7_000);
  stop.abort();
  expect(await result).toMatch(/closed while this machine waited/);
});
