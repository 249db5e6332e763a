import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { RegistrationThrottle } from './registration-throttle.ts';

/** The reads have these durations, and the last is repeated. A negative one fails after that time. */
function setUp(durations: readonly number[], fastest = 0) {
  const [clock, stop] = [new VirtualClock(), new AbortController()];
  const throttle = new RegistrationThrottle(clock, stop.signal);
  const times: number[] = [];
  const readMs = { last: 0, fastest };
  const read = async (): Promise<number> => {
    const ms = durations[times.length] ?? durations.at(-1) ?? 0;
    times.push(clock.monotonic());
    await clock.sleep(Math.abs(ms), stop.signal);
    if (ms < 0) throw new Error('no answer');
    readMs.last = ms;
    return times.length;
  };
  const register = async (): Promise<number> => throttle.wait({ read, readMs }, await read());
  return { clock, stop, times, register };
}

test.each([
  ['a prompt etcd is read once', [500], 0, [0]],
  ['so is a distant one', [1_200], 700, [0]],
  ['an election causes no pause', [2_000, 5], 0, [0, 2_000]],
  ['an overloaded etcd gets pauses', [3_000, 3_000, 1_000, 5], 0, [0, 3_000, 10_000, 14_000]],
  ['an etcd that stays slow is accepted', [600], 0, [0, 600, 3_000, 5_400, 7_800, 10_200]],
])('%s', async (_, durations, fastest, expected) => {
  const { clock, times, register } = setUp(durations, fastest);
  const result = register();
  await clock.advance(60_000);
  expect([await result, times]).toEqual([expected.length, expected]);
});

test('the time before a failed read counts as waited', async () => {
  const { clock, times, register } = setUp([600, -10_000, 600]);
  const result = register().catch(register);
  await clock.advance(60_000);
  expect([await result, times]).toEqual([3, [0, 600, 10_600]]);
});

test('closing ends the wait', async () => {
  const { clock, stop, register } = setUp([3_000]);
  const result = register().catch(String);
  await clock.advance(7_000);
  stop.abort();
  expect(await result).toMatch(/was closed/);
});
