import {
  emptyRestartHistory,
  flappingRestartCount,
  recordRestartCounter,
  recordRestarts,
  shouldReadRestartCounter,
} from './flaps.ts';
import type { RestartHistory } from './flaps.ts';

/** Reads systemd's restart counter once a second, with these results. */
function counts(...counted: number[]): RestartHistory {
  return counted.reduce(
    (flaps, each, i) => recordRestartCounter(flaps, each, i * 1_000),
    emptyRestartHistory,
  );
}

test.each<[what: string, flaps: RestartHistory, expected: number | null]>([
  ['no restart is not flapping', emptyRestartHistory, null],
  ['four restarts are not flapping', counts(0, 1, 2, 3, 4), null],
  ['five restarts are flapping', counts(0, 1, 2, 3, 4, 5), 5],
  ['several restarts between two reads all count', counts(0, 12), 12],
  ['of the restarts before the first read only one counts', counts(80, 81, 82, 83, 84), 5],
  ['a requested start resets the counter of systemd', counts(0, 4, 0, 1), 5],
])('%s', (_, flaps, expected) => {
  expect(flappingRestartCount(flaps, 6_000)).toBe(expected);
});

test('restarts of more than ten minutes ago do not count, and are not kept', () => {
  const flaps = recordRestarts(emptyRestartHistory, 5, 0);
  expect(flappingRestartCount(flaps, 599_999)).toBe(5);
  expect(flappingRestartCount(flaps, 600_000)).toBeNull();
  expect(recordRestarts(flaps, 1, 600_000).recent).toEqual([{ at: 600_000, restarts: 1 }]);
});

test('the counter of a flapping unit is read every ten seconds only', () => {
  const flaps = recordRestartCounter(counts(0, 5), 6, 20_000);
  expect(shouldReadRestartCounter(flaps, 29_999)).toBe(false);
  expect(shouldReadRestartCounter(flaps, 30_000)).toBe(true);
  expect(shouldReadRestartCounter(counts(0, 1), 1_001)).toBe(true);
  expect(shouldReadRestartCounter(undefined, 0)).toBe(true);
});
