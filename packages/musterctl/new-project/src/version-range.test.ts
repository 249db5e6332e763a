import { isInVersionRange } from './version-range.ts';

const met = [
  '',
  '*',
  '20',
  '20.x',
  '>= 18',
  '^20.11.0',
  '~20.19',
  '<=20',
  '18 - 20',
  '^18 || ^20',
  '>=18 <21',
];
const unmet = [
  '22',
  '18.x',
  '>20',
  '>=20.19.3',
  '^18.0.0',
  '~20.11.0',
  '<20',
  '16 - 18',
  '^18 || >=22',
  'v20.1.0',
];

test('ranges are read as npm reads them', () => {
  expect([...met, ...unmet].filter((range) => isInVersionRange([20, 19, 2], range))).toEqual(met);
});
