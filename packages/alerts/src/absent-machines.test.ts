import type { Machine } from '@muster/core/model/machine';
import { emptyAlertState } from './plan-changes.ts';
import { absentMachineProblems, isBeingReplaced } from './absent-machines.ts';

test('a machine without units is missed until it is back or no member', () => {
  const open = [{ key: 'machine/reported', code: 'machine-absent', title: '' }];
  const snapshot = {
    machines: new Map([['back', {} as Machine]]),
    gone: new Map(['back', 'seen', 'left'].map((id) => [id, 'missed' as const])),
    notified: { ...emptyAlertState, open },
  };
  const found = absentMachineProblems(snapshot, [
    ...['back', 'seen', 'reported', 'agentless'].map((name) => ({ name, role: 'server' as const })),
    { name: 'unseen', role: 'worker' },
    { name: 'left', role: 'worker', revoked: { by: 'test' } },
  ]);
  expect(found.flatMap(({ machines }) => machines)).toEqual(['seen', 'reported', 'unseen']);
});

test.each([
  ['old', { kind: 'restore' }, true],
  ['old', { kind: 'restore', endedAt: 590_000 }, true],
  ['old', { kind: 'restore', endedAt: 0 }, false],
  ['old', { kind: 'move' }, false],
  ['new', { kind: 'restore' }, false],
] as const)('the alert about the %s machine waits for %j: %s', (machine, operation, waits) => {
  const snapshot = { restore: { late: ['old'] }, dataOperations: new Map([['db', operation]]) };
  expect(isBeingReplaced(snapshot, machine, 600_000)).toBe(waits);
});
