import { JournalLineMerger } from './line-merger.ts';

const entry = (at: number) => ({ type: 'entry', machine: '', at, cursor: '', fields: {} }) as const;

function mergerOf(windowMs: number): JournalLineMerger {
  const merger = new JournalLineMerger(windowMs);
  for (const machine of ['a', 'b', 'quiet']) merger.open(machine);
  return merger;
}

test('an entry waits for older ones within the window, and a machine keeps its order', () => {
  const merger = mergerOf(1000);
  for (const at of [5, 1]) merger.add('a', entry(at), 1, 0);
  for (const at of [3, 7]) merger.add('b', entry(at), 1, 900);
  expect(merger.take(999)).toEqual([]);
  expect(merger.take(1000)).toEqual([3, 5, 1].map(entry));
  expect(merger.take(1900)).toEqual([entry(7)]);
});

test.each([
  [1000, false],
  [Infinity, true],
])('with a window of %d ms, a busy machine is held up: %s', (windowMs, isFull) => {
  const merger = mergerOf(windowMs);
  merger.add('a', entry(1), 1e6, 0);
  merger.take(0);
  expect(merger.isFull('a')).toBe(isFull);
});
