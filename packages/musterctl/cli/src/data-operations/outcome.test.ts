import { failureText } from './outcome.ts';

const move = { kind: 'move', unit: 'db.service', to: 'b', nameOf: String } as const;

test('a move that has failed says that the unit has not moved', () => {
  expect(failureText(move, 'b is down', true)).toBe(
    'b is down\n  db.service has not moved. "musterctl status" shows what to do if it is down.',
  );
});

test('a move that is unfinished does not claim that, and neither does a restore', () => {
  expect(failureText(move, 'b is down', false)).toBe('b is down');
  expect(failureText({ ...move, kind: 'restore' }, 'b is down', true)).toBe('b is down');
});
