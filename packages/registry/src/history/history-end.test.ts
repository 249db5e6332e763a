import { HistoryEndDetector } from './history-end.ts';
import type { KeyEvent, StoredKey } from '../store/store.ts';

const stored = (key: string, modRevision: number): StoredKey => {
  return { key, value: '', lease: null, createRevision: 4, modRevision };
};
const made = (key: string, at: number): KeyEvent => {
  return { type: 'put', stored: stored(key, at), before: null };
};
const removed = (key: string, at: number): KeyEvent => {
  return { type: 'delete', key, modRevision: at, before: stored(key, at - 1) };
};

test('a key that was created and removed after the base does not count as one of the removals', () => {
  const end = new HistoryEndDetector({ after: 3, until: 20, base: 5, removed: 1 });
  const steps: (readonly [KeyEvent, number])[] = [
    [made('a', 5), 5],
    [made('b', 6), 6],
    [removed('b', 7), 7],
    [removed('c', 8), 8],
  ];
  const reached = steps.map(([event, revision]) => {
    expect(end.take(revision, [event])).toBe(true);
    return end.isReached();
  });
  expect(reached).toEqual([false, false, false, true]);
});

test('a transaction after the last revision of the reading is after the end', () => {
  const end = new HistoryEndDetector({ after: 3, until: 5, base: 5, removed: 0 });
  expect(end.isReached()).toBe(false);
  expect(end.take(6, [made('a', 6)])).toBe(false);
  expect(end.take(5, [made('a', 5)])).toBe(true);
  expect(end.isReached()).toBe(true);
});
