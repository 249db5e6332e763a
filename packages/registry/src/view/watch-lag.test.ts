import {
  isCheckPostponed,
  isWatchStalled,
  lagCheckPauseMs,
  matchesCachedRange,
  updateWatchLag,
} from './watch-lag.ts';
import type { WatchLag } from './watch-lag.ts';
import { prefixRange } from '../store/store.ts';

/**
 * Plays a store that answers every 2 s. Each answer has the store's revision and the progress of
 * the watch.
 * @returns when the watch counts as silent, in ms; null: never
 */
function silentAt(answers: readonly [revision: number, completeTo: number][]): number | null {
  let lag: WatchLag | null = null;
  for (const [i, [revision, completeTo]] of answers.entries()) {
    const now = i * 2_000;
    lag = updateWatchLag(lag, { revision, completeTo, now });
    if (isWatchStalled(lag, now, -Infinity)) return now;
  }
  return null;
}

test.each<[string, number | null, [number, number][]]>([
  ['at rest', null, Array.from({ length: 20 }, () => [7, 7])],
  ['it keeps up', null, Array.from({ length: 20 }, (_, i) => [7 + i, 6 + i])],
  ['it misses one revision', 6_000, Array.from({ length: 20 }, () => [8, 7])],
  ['it never delivers anything', 6_000, Array.from({ length: 20 }, (_, i) => [8 + i, 7])],
  [
    'the event arrives in time',
    null,
    [
      [8, 7],
      [8, 7],
      [8, 8],
      [8, 8],
      [8, 8],
    ],
  ],
  [
    'a member that lags behind answers in between',
    6_000,
    [
      [8, 7],
      [6, 7],
      [6, 7],
      [8, 7],
    ],
  ],
])('%s: silent at %j', (_, expected, answers) => {
  expect(silentAt(answers)).toBe(expected);
});

test.each<[string, number, number, boolean]>([
  ['is not checked while its last event is recent', 6_000, 4_000, false],
  ['is checked 5 s after its last event', 9_000, 4_000, true],
  ['is checked after 15 s, even if events keep coming', 15_000, 14_900, true],
])('a watch that lags in one range and delivers in another %s', (_, now, deliveredAt, expected) => {
  expect(isWatchStalled({ revision: 8, since: 0 }, now, deliveredAt)).toBe(expected);
});

test.each([
  [50, 0],
  [100, 10_000],
  [2_000, 25_000],
])('a check that etcd has answered in %d ms postpones the next by %d ms', (tookMs, pauseMs) => {
  expect(lagCheckPauseMs(tookMs)).toBe(pauseMs);
});

test.each([
  ['a few writes', { revision: 500, tookMs: 5, now: 5_000 }, false],
  ['many writes', { revision: 1_000, tookMs: 5, now: 5_000 }, true],
  ['a slow response', { revision: 2, tookMs: 200, now: 24_000 }, true],
  ['25 s of both', { revision: 9_000, tookMs: 2_000, now: 25_000 }, false],
])('a check is postponed only for a while: %s', (_, response, isPostponed) => {
  expect(isCheckPostponed({ revision: 1, since: 0 }, response)).toBe(isPostponed);
});

describe('the newest key and the count reveal each difference in a range', () => {
  const range = prefixRange('/a/');
  const entries = (revisions: Record<string, number>) =>
    new Map(Object.entries(revisions).map(([key, modRevision]) => [key, { modRevision }]));
  const stored = { key: '/a/2', value: '', createRevision: 1, modRevision: 5, lease: null };
  const page = { keys: [stored], more: true, count: 2 };

  test.each<[string, boolean, Record<string, number>]>([
    ['the same', true, { '/a/1': 3, '/a/2': 5 }],
    ['something of no interest was written', true, { '/a/1': 3, '/a/2': 5, '/b/1': 12 }],
    ['a key was written', false, { '/a/1': 12, '/a/2': 5 }],
    ['a key came', false, { '/a/1': 3, '/a/2': 5, '/a/3': 12 }],
    ['a key went', false, { '/a/2': 5 }],
    ['the newest key went', false, { '/a/1': 3 }],
    ['one went and another came', false, { '/a/2': 5, '/a/3': 12 }],
  ])('%s: %s', (_, isSame, after) => {
    expect(matchesCachedRange(page, range, entries(after))).toBe(isSame);
  });

  test('an empty range equals an empty copy', () => {
    expect(matchesCachedRange({ keys: [], more: false, count: 0 }, range, entries({}))).toBe(true);
  });
});
