import { checkBudget } from './check-budget.ts';
import type { Evidence } from '../evidence.ts';
import { history, ran, requested, unit } from '../testing/history.ts';

const names = ['g@1.service', 'g@2.service'];
const cast = names.map((name) => unit({ name }));
const [first, second] = names as [string, string];
const rolled = names.map((name) => requested({ action: 'roll', unit: name }));
const restarts = (gap: readonly [number, number], other: readonly [number, number]) => [
  { ...ran(1, [0, gap[0]]), unit: first },
  { ...ran(1, [gap[1], null]), unit: first },
  { ...ran(2, [0, other[0]]), unit: second },
  { ...ran(2, [other[1], null]), unit: second },
];

test.each<[string, Partial<Evidence>]>([
  ['one after the other', { requests: rolled, processes: restarts([20, 21], [21, 22]) }],
  [
    'both at once, but after a fault',
    {
      requests: rolled,
      processes: restarts([20, 22], [21, 23]),
      faults: [{ fault: { kind: 'cut', machine: 1, forMs: 1000 }, from: 12_000, until: 13_000 }],
    },
  ],
  [
    'both at once, but one was restarted by name',
    {
      requests: [...rolled, requested({ action: 'restart', unit: first })],
      processes: restarts([20, 22], [21, 23]),
    },
  ],
])('%s: good', (_, parts) => {
  expect(checkBudget(history({ cast, ...parts }))).toEqual([]);
});

test('two instances that are down at once are noticed', () => {
  const found = checkBudget(
    history({ cast, requests: rolled, processes: restarts([20, 22], [21, 23]) }),
  );
  expect(found).toEqual([
    { invariant: 'B1', text: 'g@1.service and g@2.service were both down at 21.00 s' },
  ]);
});
