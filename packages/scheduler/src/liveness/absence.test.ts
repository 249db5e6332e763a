import { updateFailedMachineTimes } from './absence.ts';
import type { FailedMachineTimes } from '../placement/plan.ts';
import type { FailedTimesInput } from './absence.ts';

const matureMs = 10_000;

function update(
  before: FailedMachineTimes,
  input: Partial<FailedTimesInput> & { now: number },
): FailedMachineTimes {
  return updateFailedMachineTimes(before, {
    absent: new Set(['m1']),
    shutDown: new Set(),
    contactSince: 0,
    matureMs,
    ...input,
  });
}

const none: FailedMachineTimes = new Map();

test('an absence counts from when it was first seen until the machine is back', () => {
  const first = update(none, { now: 20_000 });
  expect([...first]).toEqual([['m1', 20_000]]);
  const second = update(first, { now: 25_000, absent: new Set(['m1', 'm2']) });
  expect([...second]).toEqual([
    ['m1', 20_000],
    ['m2', 25_000],
  ]);
  const back = update(second, { now: 26_000, absent: new Set(['m2']) });
  expect([...back]).toEqual([['m2', 25_000]]);
  expect([...update(back, { now: 27_000 })]).toEqual([['m1', 27_000]]);
});

test.each([
  ['it does not answer', null, 20_000],
  ['it has not answered for long enough', 10_001, 20_000],
])('no machine counts as failed because of the state of etcd: %s', (_, contactSince, now) => {
  expect([...update(none, { now, contactSince })]).toEqual([]);
  expect([...update(new Map([['m1', 1_000]]), { now, contactSince })]).toEqual([]);
});

test('an outage of etcd between two checks starts the absence again', () => {
  expect([...update(new Map([['m1', 12_000]]), { now: 60_000, contactSince: 30_000 })]).toEqual([
    ['m1', 40_000],
  ]);
});

test('a machine that reported its shutdown counts as failed at once', () => {
  const young = { absent: new Set(['m1', 'm2']), shutDown: new Set(['m2']), contactSince: 10_001 };
  const first = update(none, { ...young, now: 12_000 });
  expect([...first]).toEqual([['m2', 12_000]]);
  expect([...update(first, { ...young, now: 12_500 })]).toEqual([['m2', 12_000]]);
  expect([...update(first, { ...young, now: 20_001 })]).toEqual([
    ['m1', 20_001],
    ['m2', 12_000],
  ]);
});
