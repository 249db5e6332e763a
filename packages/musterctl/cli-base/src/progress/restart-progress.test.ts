import type { CredentialRestartsBody } from '@muster/protocol/bodies';
import { CredentialRestartTracker } from './restart-progress.ts';

type Copy = CredentialRestartsBody['copies'][number];

const copies = (...states: Copy['state'][]): Copy[] =>
  states.map((state, i) => ({
    unit: `w@${i}`,
    machine: String(i).repeat(32),
    state,
    reason: state === 'up' ? null : 'why',
    minReadyMs: 2000,
  }));

test('a copy counts once, when it has stayed up without a break', () => {
  const progress = new CredentialRestartTracker();
  progress.next(copies('up', 'waiting'), 0);
  progress.next(copies('restarting', 'waiting'), 1000);
  expect(progress.next(copies('up', 'waiting'), 2000)).toMatchObject({
    lines: [],
    waitsFor: 'w@0',
  });
  expect(progress.next(copies('up', 'up'), 4000).lines).toEqual(['w@0 restarted (1 of 2)']);
  expect(progress.next(copies('up', 'up'), 6000)).toEqual({
    lines: ['w@1 restarted (2 of 2)'],
    waitsFor: null,
    failure: null,
  });
});

test.each<[Copy['state'][], string | null]>([
  [
    ['failed', 'stuck'],
    'w@0: why, so 1 of 2 is not restarted. If the value is wrong, "musterctl secret undo" brings the previous one back. Otherwise repair w@0, and the restarts go on',
  ],
  [
    ['stuck', 'stuck'],
    '2 of 2 are not restarted: why. The value is stored, and "musterctl restart" gives it to a unit at once',
  ],
  [
    ['failed'],
    'w@0: why. If the value is wrong, "musterctl secret undo" brings the previous one back',
  ],
  [['failed', 'waiting'], null],
  [['skipped'], null],
])('%j ends with the failure %s', (states, failure) => {
  expect(new CredentialRestartTracker().next(copies(...states), 0).failure).toBe(failure);
});

test('copies of a global unit are told apart', () => {
  const global = copies('up', 'up').map((copy) => ({ ...copy, unit: 'g', minReadyMs: 0 }));
  expect(new CredentialRestartTracker().next(global, 0).lines).toEqual([
    'g on 00000000... restarted (1 of 2)',
    'g on 11111111... restarted (2 of 2)',
  ]);
});
