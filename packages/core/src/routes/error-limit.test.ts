import { exceedsErrorLimit } from './error-limit.ts';

const counts = ([errors = 0, requests = 0]: number[]) => ({ errors, requests });

test.each([
  ['every fifth request fails', [20, 100], [0, 200], true],
  ['the old version had no requests', [20, 100], [0, 0], true],
  ['all of a few requests fail', [5, 5], [0, 9], true],
  ['one visitor gets errors', [4, 4], [0, 9], false],
  ['the share is at the limit', [500, 10_000], [0, 10_000], false],
  ['both versions fail alike', [3300, 10_000], [3000, 10_000], false],
  ['the difference may be chance', [16, 100], [8, 100], false],
])('%s', (_, tested, baseline, fails) => {
  const comparison = { tested: counts(tested), baseline: counts(baseline), silentProxies: 0 };
  expect(exceedsErrorLimit(comparison, 5)).toBe(fails);
});
