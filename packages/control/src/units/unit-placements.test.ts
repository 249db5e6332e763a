import type { Assignment } from '@muster/core/model/assignment';
import type { Unit } from '@muster/core/model/unit';
import type { UnitState } from '@muster/core/model/unit-state';
import type { ActiveAndSubState } from '@muster/core/status/activity';
import { unitFailureReason } from '@muster/core/status/failure-phrases';
import { state as up } from '../testing/active-unit.ts';
import { placementsOf } from './unit-placements.ts';

const unit: Unit = {
  name: 'a.service',
  hash: 'h',
  desiredState: 'launched',
  restarts: 1,
  perMachine: { m1: { restarts: 1, starts: 2 } },
  origin: { by: 'x' },
  createRevision: 5,
  modRevision: 20,
};
const assignment: Assignment = {
  unit: 'a.service',
  machine: 'm1',
  hash: 'h',
  desiredState: 'launched',
  restarts: 2,
  starts: 2,
  incarnation: 5,
  role: 'holder',
  reason: '',
  modRevision: 21,
};
const state: UnitState = { ...up, activeState: 'failed', subState: 'failed', result: 'exit-code' };

interface Row {
  assignment?: Partial<Assignment>;
  state?: Partial<UnitState> | null;
  live?: ActiveAndSubState;
}

function summarize(row: Row): string {
  const placed = { ...assignment, ...row.assignment };
  const states = row.state === null ? [] : [{ ...state, ...row.state }];
  const { holders, failed, ended } = placementsOf(
    {
      unit,
      assignments: new Map([[placed.machine, placed]]),
      states: new Map(states.map((each) => [each.machine, each])),
    },
    new Map([[placed.machine, { modRevision: 1 }]]),
    new Map(row.live === undefined ? [] : [[placed.machine, row.live]]),
  );
  const down = ended.size === 0 ? '' : ` ended: ${[...ended].join()}`;
  return `${[...holders].join()} failed: ${[...failed].join()}${down}`;
}

const inactive = { activeState: 'inactive', subState: 'dead' };

test.each<[string, Row, string]>([
  ['it failed', {}, 'm1 failed: m1'],
  ['it runs', { state: { activeState: 'active' } }, 'm1 failed: '],
  ['it is starting', { state: { activeState: 'activating', result: null } }, 'm1 failed: '],
  ['it has finished', { state: { ...inactive, result: 'success' } }, 'm1 failed:  ended: m1'],
  [
    'it is being stopped',
    { state: { activeState: 'deactivating', result: 'success' } },
    'm1 failed:  ended: m1',
  ],
  [
    'it finished before a restart was requested',
    { state: { ...inactive, result: 'success' }, assignment: { restarts: 1 } },
    'm1 failed: ',
  ],
  ['its result is not known yet', { state: { ...inactive, result: null } }, 'm1 failed: '],
  ['its start never ran it', { state: { ...inactive, result: 'dependency' } }, 'm1 failed: m1'],
  ['its result is unknown', { state: { ...inactive, result: 'unknown' } }, 'm1 failed: m1'],
  ['refused', { state: { ...inactive, result: null, problem: 'no' } }, 'm1 failed: m1'],
  ['no report yet', { state: null }, 'm1 failed: '],
  ['a report on an older assignment', { state: { answers: 20 } }, 'm1 failed: '],
  ['a restart is on its way', { assignment: { restarts: 1 } }, 'm1 failed: '],
  ['a start is on its way', { assignment: { starts: 1 } }, 'm1 failed: '],
  ['new content is on its way', { assignment: { hash: 'g' } }, 'm1 failed: '],
  ['the launch is on its way', { assignment: { desiredState: 'loaded' } }, 'm1 failed: '],
  ['an earlier unit with the same name', { assignment: { incarnation: 4 } }, ' failed: '],
  ['a machine that has released it', { assignment: { role: 'released' } }, ' failed: '],
])('%s', (_, row, expected) => {
  expect(summarize(row)).toBe(expected);
});

describe('a report that the machine corrects', () => {
  const states = {
    active: { activeState: 'active', subState: 'running' },
    starting: { activeState: 'activating', subState: 'start' },
    restarting: { activeState: 'activating', subState: 'auto-restart' },
    stopping: { activeState: 'deactivating', subState: 'stop' },
    failed: { activeState: 'failed', subState: 'failed' },
    inactive,
  };
  const outcomes = {
    failed: 'm1 failed: m1',
    ended: 'm1 failed:  ended: m1',
    neither: 'm1 failed: ',
  };
  type Name = keyof typeof states | 'nothing';

  test.each<[Name, Name, keyof typeof outcomes]>([
    ['active', 'active', 'neither'],
    ['active', 'nothing', 'neither'],
    ['active', 'starting', 'neither'],
    ['active', 'stopping', 'ended'],
    ['active', 'inactive', 'ended'],
    ['active', 'restarting', 'ended'],
    ['active', 'failed', 'failed'],
    ['starting', 'starting', 'neither'],
    ['starting', 'failed', 'failed'],
    ['restarting', 'nothing', 'ended'],
    ['restarting', 'active', 'neither'],
    ['restarting', 'failed', 'failed'],
    ['nothing', 'failed', 'ended'],
    ['nothing', 'restarting', 'ended'],
    ['nothing', 'inactive', 'neither'],
    ['nothing', 'stopping', 'neither'],
  ])('reported %s, now %s: %s', (reported, now, expected) => {
    const row = {
      state: reported === 'nothing' ? null : { result: null, ...states[reported] },
      ...(now === 'nothing' ? {} : { live: states[now] }),
    };
    expect(summarize(row)).toBe(outcomes[expected]);
  });

  test('does not count while a restart is on its way', () => {
    expect(summarize({ assignment: { restarts: 1 }, live: states.failed })).toBe(outcomes.neither);
  });
});

test.each<[Partial<UnitState>, string]>([
  [{}, 'it failed (exit-code)'],
  [{ result: null, subState: 'failed' }, 'it failed (failed)'],
  [{ problem: 'the host has it' }, 'the host has it'],
  [{ loadState: 'bad-setting', activeState: 'inactive' }, 'systemd says of its file: bad-setting'],
  [{ ...inactive, result: 'skipped' }, 'it is inactive (skipped)'],
])('%j: %s', (more, expected) => {
  expect(unitFailureReason({ ...state, ...more })).toBe(expected);
});

test.each([
  ['pending', 'm1 failed:  ended: m1'],
  ['passing', 'm1 failed: '],
] as const)('a flapping copy whose check is %s', (status, expected) => {
  const check = { status, hasPassed: status === 'passing' };
  expect(summarize({ state: { ...up, flapping: 59, check } })).toBe(expected);
});
