import type { ClockSkew } from '@muster/core/model/machine';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { silentLog } from '../../../registry/src/fake-registry.ts';
import { watchClockSkew } from './clock-watch.ts';

const hourMs = 3_600_000;
let clock: VirtualClock;
let stop: AbortController;
let leader: string;
/** How far each clock is ahead of the true time. null: the leader does not answer. */
let aheadMs: { own: number; leader: number | null };
let reports: (ClockSkew | undefined)[];
let steps: number;

beforeEach(() => {
  clock = new VirtualClock();
  stop = new AbortController();
  [leader, aheadMs, reports, steps] = ['b', { own: 0, leader: 0 }, [], 0];
  void watchClockSkew(
    {
      machine: 'a',
      clock: {
        now: () => clock.now() + aheadMs.own,
        monotonic: () => clock.monotonic(),
        sleep: (ms, signal) => clock.sleep(ms, signal),
      },
      log: silentLog(),
      leader: async () => ({ machine: leader, apiUrl: 'https://leader' }),
      fetchServerTime: async () => (aheadMs.leader === null ? null : clock.now() + aheadMs.leader),
      onStep: () => (steps += 1),
      onSkew: (skew) => reports.push(skew),
    },
    stop.signal,
  );
});
afterEach(() => stop.abort());

async function reportsAfter(ms: number, change: Partial<typeof aheadMs> = {}): Promise<unknown[]> {
  await clock.advance(0);
  Object.assign(aheadMs, change);
  await clock.advance(ms);
  return reports.splice(0);
}

test('a step of the clock is reported once, and withdrawn when the clock is put right', async () => {
  expect(await reportsAfter(hourMs)).toEqual([]);
  expect(await reportsAfter(10_000, { own: hourMs })).toEqual([{ leader: 'b', ms: hourMs }]);
  expect(await reportsAfter(hourMs, { own: hourMs + 2000 })).toEqual([]);
  expect(await reportsAfter(10_000, { own: 0 })).toStrictEqual([undefined]);
  expect(steps).toBe(2);
});

test("a step of the leader's clock, and another leader, are noticed within a minute", async () => {
  const behind = { ms: hourMs, isBehind: true };
  expect(await reportsAfter(60_000, { leader: hourMs })).toEqual([{ leader: 'b', ...behind }]);
  leader = 'c';
  expect(await reportsAfter(60_000)).toEqual([{ leader: 'c', ...behind }]);
  leader = 'a';
  expect(await reportsAfter(60_000)).toStrictEqual([undefined]);
});

test('a difference around the limit does not come and go', async () => {
  expect(await reportsAfter(60_000, { leader: 59_000 })).toEqual([]);
  expect(await reportsAfter(60_000, { leader: 61_000 })).toHaveLength(1);
  expect(await reportsAfter(60_000, { leader: 59_000 })).toEqual([]);
});

test('without an answer, a skew stands until the clock is set', async () => {
  expect(await reportsAfter(10_000, { own: hourMs })).toHaveLength(1);
  expect(await reportsAfter(hourMs, { leader: null })).toEqual([]);
  expect(await reportsAfter(10_000, { own: 0 })).toStrictEqual([undefined]);
});
