import { roundUpScale } from './plots.ts';

test('a scale ends at a round number', () => {
  expect([0, 0.63, 20, 23, 42, 81].map(roundUpScale)).toEqual([1, 0.8, 20, 40, 60, 100]);
});
