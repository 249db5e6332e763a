import { groupByReason, formatGroupReason, summarizeRefusals } from './group-reasons.ts';

test('the most frequent reason comes first, then the order is alphabetical', () => {
  const items = ['b', 'a', 'c', 'c'].map((reason, i) => ({ reason, i }));
  expect(groupByReason(items)).toEqual([
    {
      reason: 'c',
      isMixed: false,
      items: [
        { reason: 'c', i: 2 },
        { reason: 'c', i: 3 },
      ],
    },
    { reason: 'a', isMixed: false, items: [{ reason: 'a', i: 1 }] },
    { reason: 'b', isMixed: false, items: [{ reason: 'b', i: 0 }] },
  ]);
});

test('reasons that differ only in numbers and machine ids are one group', () => {
  const items = ['web@1 is there', `it ends on ${'1a'.repeat(16)}`, 'web@20 is there', 'x1'].map(
    (reason) => ({ reason }),
  );
  items.push({ reason: `it ends on ${'b2'.repeat(16)}` });
  const groups = groupByReason(items);
  expect(groups.map(({ isMixed, items: { length } }) => [isMixed, length])).toEqual([
    [true, 2],
    [true, 2],
    [false, 1],
  ]);
  expect(groups.map(formatGroupReason)).toEqual([
    `it ends on ${'1a'.repeat(16)}, or the like`,
    'web@1 is there, or the like',
    'x1',
  ]);
});

test.each<[Record<string, string>, string]>([
  [{}, ''],
  [{ m1: 'x' }, '1 machine: x'],
  [{ m1: 'y', m2: 'x' }, '1 machine: x; 1 more for other reasons'],
  [{ m1: 'y', m2: 'x', m3: 'y' }, '2 machines: y; 1 more for other reasons'],
])('summary of %j', (reasons, expected) => {
  const refusals = Object.entries(reasons).map(([machine, reason]) => ({ machine, reason }));
  expect(summarizeRefusals(refusals)).toBe(expected);
});
