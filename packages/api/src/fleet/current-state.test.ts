import type { Assignment } from '@muster/core/model/assignment';
import type { UnitState } from '@muster/core/model/unit-state';
import { fleetCurrentState } from './current-state.ts';

const unit = {
  name: 'a.service',
  hash: 'f'.repeat(40),
  desiredState: 'launched' as const,
  restarts: 0,
  origin: { by: 'x' },
  createRevision: 10,
  modRevision: 20,
};
const assignment: Assignment = {
  unit: unit.name,
  machine: 'm',
  hash: unit.hash,
  desiredState: 'launched',
  restarts: 0,
  incarnation: 10,
  role: 'holder',
  reason: 'test',
  modRevision: 21,
};
const state: UnitState = {
  unit: unit.name,
  machine: 'm',
  loadState: 'loaded',
  activeState: 'active',
  subState: 'running',
  result: null,
  problem: null,
  since: 0,
  bootId: 'b',
  invocationId: null,
  hash: unit.hash,
  answers: 21,
  modRevision: 22,
};

test.each<[string, Partial<Assignment> | null, Partial<UnitState> | null, string]>([
  ['without a machine', null, {}, 'inactive'],
  ['placed, but not reported yet', {}, null, 'inactive'],
  ['reported as launched', {}, {}, 'launched'],
  ['launched, and the process has ended since', {}, { activeState: 'failed' }, 'launched'],
  ['loaded', { desiredState: 'loaded' }, { activeState: 'inactive' }, 'loaded'],
  ['loaded, and something else has started it', { desiredState: 'loaded' }, {}, 'loaded'],
  ['being stopped', { desiredState: 'loaded' }, { answers: 15 }, 'launched'],
  [
    'being stopped, with processes that still run',
    { desiredState: 'loaded' },
    { answers: 15, activeState: 'deactivating' },
    'launched',
  ],
  ['being started', {}, { answers: 15, activeState: 'inactive' }, 'loaded'],
  ['being started again after it failed', {}, { answers: 15, activeState: 'failed' }, 'loaded'],
  ['a state of an earlier unit with the same name', {}, { answers: 9 }, 'inactive'],
  ['an assignment of an earlier unit with the same name', { incarnation: 9 }, {}, 'inactive'],
  ['on a machine that has released it', { role: 'released' }, {}, 'inactive'],
  ['on a machine that prepares to take over', { role: 'successor' }, {}, 'inactive'],
])('%s: %j, %j: %s', (_what, assigned, reported, expected) => {
  const assignments = new Map(assigned === null ? [] : [['m', { ...assignment, ...assigned }]]);
  const states = new Map(reported === null ? [] : [['m', { ...state, ...reported }]]);
  expect(fleetCurrentState({ unit, assignments, states })).toBe(expected);
});
