import type { AgentSnapshot } from '@muster/core/interfaces/agent-registry';
import type { Assignment } from '@muster/core/model/assignment';
import { addedAssignments } from './new-unit-fast-path.ts';

const assignment = (unit: string): Assignment => ({
  unit,
  machine: 'm1',
  hash: 'h',
  desiredState: 'launched',
  restarts: 0,
  incarnation: 1,
  role: 'holder',
  reason: '',
  modRevision: 1,
});
const [a, b, c] = [assignment('a'), assignment('b'), assignment('c')];
const of = (...assignments: Assignment[]): AgentSnapshot => {
  return { revision: 1, assignments, settings: null, unreadable: [] };
};

test('additions are found at any position', () => {
  expect(addedAssignments(of(), of(a))).toEqual([a]);
  expect(addedAssignments(of(b), of(a, b, c))).toEqual([a, c]);
  expect(addedAssignments(of(a, c), of(a, b, c))).toEqual([b]);
});

test.each([
  ['gone', of(a, c)],
  ['changed', of(a, { ...b, desiredState: 'loaded' }, c)],
  ['unreadable', { ...of(a, b), unreadable: ['c'] }],
])('there are none if another assignment is %s', (_, now) => {
  expect(addedAssignments(of(b), now)).toEqual([]);
});
