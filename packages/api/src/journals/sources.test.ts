import type { Placement } from '@muster/core/model/assignment';
import type { Unit } from '@muster/core/model/unit';
import { journalSourceMachines, validateJournalSelection } from './sources.ts';

const week = 7 * 24 * 3600_000;
const name = 'web@1.service';

function recordsOf(holders: string[], left: Placement['left'] = []) {
  const unit: Unit = {
    name,
    hash: 'h',
    desiredState: 'launched',
    restarts: 0,
    origin: { by: 'test' },
    createRevision: 1,
    modRevision: 1,
    project: { name: 'shop', revision: 1 },
  };
  const machines = holders.map((machine) => ({ machine, role: 'holder' as const }));
  const placement = { unit: name, machines, left, modRevision: 1 };
  return {
    units: new Map([[name, unit]]),
    placements: new Map([[name, placement]]),
    states: new Map(),
  };
}

test.each([
  [{ units: [name] }, ['a', 'c']],
  [{ units: ['web@.service'] }, ['a', 'c']],
  [{ units: ['web@?'] }, ['a', 'c']],
  [{ project: 'shop', machine: 'c' }, ['c']],
  [{ project: 'blog' }, []],
  [{ units: ['web.service'] }, []],
])('%j asks %j, and no machine that was left a week ago', (request, machines) => {
  const records = recordsOf(
    ['a'],
    [
      { machine: 'b', at: 0 },
      { machine: 'c', at: 1 },
    ],
  );
  expect([...journalSourceMachines(records, request, week).keys()]).toEqual(machines);
});

test('more than 50 machines are refused, without counting earlier ones', () => {
  const check = (length: number) => () => {
    const records = recordsOf(
      Array.from({ length }, (_, i) => `m${i}`),
      [{ machine: 'b', at: 0 }],
    );
    validateJournalSelection(records, {}, journalSourceMachines(records, {}, 0));
  };
  expect(check(50)).not.toThrow();
  expect(check(51)).toThrow('on 51 machines');
});
