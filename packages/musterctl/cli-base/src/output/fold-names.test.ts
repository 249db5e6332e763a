import * as fc from 'fast-check';
import { expandBraces } from '../args/expand-braces.ts';
import { foldInstanceNames, shortNameList } from './fold-names.ts';

test('instances are folded in the order of their numbers', () => {
  const names = expandBraces('web@{,10,11,2,9,blue}.service');
  expect(foldInstanceNames(names)).toEqual([
    'web@.service',
    'web@{9..11}.service',
    'web@{2,blue}.service',
  ]);
  expect(shortNameList(names, 1)).toBe('web@.service and 5 more');
});

test('folded names expand to the same names', async () => {
  const instance = fc.oneof(fc.nat(12), fc.constantFrom('', '01', 'a.b', 'x@y', '1e1'));
  const name = fc
    .tuple(fc.constantFrom('a', 'a@'), instance, fc.constantFrom('.service', '.timer'))
    .map((parts) => parts.join(''));
  const property = fc.property(fc.uniqueArray(name, { maxLength: 50, size: 'max' }), (names) => {
    expect(foldInstanceNames(names).flatMap(expandBraces).sort()).toEqual(names.toSorted());
  });
  await fc.assert(property, { seed: 1 });
});
