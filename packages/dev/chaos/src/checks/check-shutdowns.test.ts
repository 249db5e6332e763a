import { checkShutdowns } from './check-shutdowns.ts';
import type { Evidence } from '../evidence.ts';
import type { PastFault } from '../faults/fault.ts';
import { history, ran } from '../testing/history.ts';

const off: PastFault = {
  fault: { kind: 'poweroff', machine: 1, forMs: 30_000 },
  from: 40_000,
  until: 80_000,
};
const cut: PastFault = {
  fault: { kind: 'cut', machine: 2, forMs: 10_000 },
  from: 45_000,
  until: 55_000,
};

test.each<[string, Partial<Evidence>]>([
  [
    'the unit soon runs elsewhere',
    { faults: [off], processes: [ran(1, [0, 42]), ran(2, [44, null])] },
  ],
  [
    'there was another fault',
    { faults: [off, cut], processes: [ran(1, [0, 42]), ran(2, [78, null])] },
  ],
  [
    'the machine was back earlier',
    { faults: [{ ...off, until: 50_000 }], processes: [ran(1, [0, 42]), ran(1, [51, null])] },
  ],
])('%s: good', (_, parts) => {
  expect(checkShutdowns(history(parts))).toEqual([]);
});

test.each<[string, Partial<Evidence>]>([
  [
    'the unit waits for its machine',
    { faults: [off], processes: [ran(1, [0, 42]), ran(1, [81, null])] },
  ],
  ['the unit starts late', { faults: [off], processes: [ran(1, [0, 42]), ran(2, [60, null])] }],
])('%s: a violation', (_, parts) => {
  expect(checkShutdowns(history(parts))).toEqual([
    {
      invariant: 'D1',
      text: expect.stringMatching(/^a.service ended at 42.* on machine 1, which/),
    },
  ]);
});
