import * as fc from 'fast-check';
import type { Assignment } from './assignment.ts';
import {
  restartCountersFor,
  bumpRestartsOnMachines,
  bumpRestartCounter,
  hasCurrentCounters,
} from './restart-counters.ts';
import type { RestartCounters } from './restart-counters.ts';

const machines = ['m1', 'm2', 'm3'];
const all = new Set(machines);
const on = (...ids: string[]) => ({ machines: ids, kept: all });

function shown(counts: RestartCounters): string {
  return machines
    .map((id) => restartCountersFor(counts, id))
    .map(({ restarts, starts }) => `${restarts}/${starts}`)
    .join(' ');
}

const fresh: RestartCounters = { restarts: 2 };
const uneven = bumpRestartsOnMachines(
  'restarts',
  bumpRestartsOnMachines('restarts', fresh, on('m1')),
  on('m1', 'm3'),
);

test.each<[string, RestartCounters, string]>([
  ['nothing', fresh, '2/0 2/0 2/0'],
  ['a restart everywhere', bumpRestartCounter(fresh), '3/0 3/0 3/0'],
  ['restarts of single machines', uneven, '4/0 2/0 3/0'],
  ['a restart everywhere after them', bumpRestartCounter(uneven), '5/0 5/0 5/0'],
  ['a start of one machine', bumpRestartsOnMachines('starts', uneven, on('m3')), '4/0 2/0 3/1'],
  [
    'a restart on one machine includes the start',
    bumpRestartsOnMachines(
      'restarts',
      bumpRestartsOnMachines('starts', uneven, on('m3')),
      on('m3'),
    ),
    '4/0 2/0 4/0',
  ],
  [
    'the counters of a machine without the unit are dropped',
    bumpRestartsOnMachines('restarts', uneven, { machines: ['m3'], kept: new Set(['m2', 'm3']) }),
    '2/0 2/0 4/0',
  ],
  [
    'no machine has counters of its own any more',
    bumpRestartsOnMachines('starts', uneven, { machines: [], kept: new Set() }),
    '2/0 2/0 2/0',
  ],
])('%s', (_, counts, expected) => {
  expect(shown(counts)).toBe(expected);
});

test('a machine id like "constructor" has no counters', () => {
  expect(restartCountersFor({ restarts: 1, perMachine: {} }, 'constructor')).toEqual({
    restarts: 1,
    starts: 0,
  });
});

const step = fc.oneof(
  fc.constant({ type: 'all' } as const),
  fc.record({
    type: fc.constantFrom('restarts' as const, 'starts' as const),
    machines: fc.uniqueArray(fc.constantFrom(...machines)),
  }),
);

test('no counter shrinks while the machine has the unit, and each request makes its counter grow', async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 12 }), (steps) => {
      let counts: RestartCounters = { restarts: 0 };
      for (const each of steps) {
        const next =
          each.type === 'all'
            ? bumpRestartCounter(counts)
            : bumpRestartsOnMachines(each.type, counts, on(...each.machines));
        for (const id of machines) {
          const [before, after] = [restartCountersFor(counts, id), restartCountersFor(next, id)];
          const isAsked = each.type === 'all' || each.machines.includes(id);
          const isRestart = each.type !== 'starts';
          expect({
            id,
            restarts: after.restarts - before.restarts > 0,
            starts: isRestart && isAsked ? after.starts : after.starts - before.starts,
          }).toEqual({
            id,
            restarts: isAsked && isRestart,
            starts: isAsked && !isRestart ? 1 : 0,
          });
        }
        counts = next;
      }
    }),
  );
});

test.each<[string, Partial<Assignment>, boolean]>([
  ['as counted', { restarts: 4 }, true],
  ['before a restart', { restarts: 3 }, false],
  ['before a start', { machine: 'm3', restarts: 3 }, false],
  ['after it', { machine: 'm3', restarts: 3, starts: 1 }, true],
  ['of a machine that nothing was asked of', { machine: 'm2', restarts: 2, starts: 0 }, true],
])('an assignment %s', (_, more, expected) => {
  const assignment: Assignment = {
    unit: 'a.service',
    machine: 'm1',
    hash: 'h',
    desiredState: 'launched',
    restarts: 0,
    incarnation: 1,
    role: 'holder',
    reason: '',
    modRevision: 1,
    ...more,
  };
  expect(hasCurrentCounters(bumpRestartsOnMachines('starts', uneven, on('m3')), assignment)).toBe(
    expected,
  );
});
