import { flapping, isCounterDue, noFlaps, recordCounter, recordRestarts } from './flaps.ts';
import type { Flaps } from './flaps.ts';

/** Reads systemd's restart counter once a second, with these results. */
function counts(...counted: number[]): Flaps {
  return counted.reduce((flaps, each, i) => recordCounter(flaps, each, i * 1_000), noFlaps);
}

test.each<[what: string, flaps: Flaps, expected: number | null]>([
  ['no restart is not flapping', noFlaps, null],
  ['four restarts are not flapping', counts(0, 1, 2, 3, 4), null],
  ['five restarts are flapping', counts(0, 1, 2, 3, 4, 5), 5],
  ['several restarts between two reads all count', counts(0, 12), 12],
  ['of the restarts before the first read only one counts', counts(80, 81, 82, 83, 84), 5],
  ['a requested start resets the counter of systemd', counts(0, 4, 0, 1), 5],
])('%s', (_, flaps, expected) => {
  expect(flapping(flaps, 6_000)).toBe(expected);
});

test('restarts of more than ten minutes ago do not count, and are not kept', () => {
  const flaps = recordRestarts(noFlaps, 5, 0);
  expect(flapping(flaps, 599_999)).toBe(5);
  expect(flapping(flaps, 600_000)).toBeNull();
  expect(recordRestarts(flaps, 1, 600_000).recent).toEqual([{ at: 600_000, restarts: 1 }]);
});

test('the counter of a flapping unit is read every ten seconds only', () => {
  const flaps = recordCounter(counts(0, 5), 6, 20_000);
  expect(isCounterDue(flaps, 29_999)).toBe(false);
  expect(isCounterDue(flaps, 30_000)).toBe(true);
  expect(isCounterDue(counts(0, 1), 1_001)).toBe(true);
  expect(isCounterDue(undefined, 0)).toBe(true);
});
