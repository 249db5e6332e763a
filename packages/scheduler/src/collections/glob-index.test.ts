import { compileGlob } from '@muster/core/text/glob';
import * as fc from 'fast-check';
import { GlobIndex } from './glob-index.ts';

test('finds the same items as a comparison with every glob, after any additions and removals', async () => {
  const pattern = fc.string({ unit: fc.constantFrom('a', 'b', '*', '?', '\\', '['), maxLength: 5 });
  const name = fc.string({ unit: fc.constantFrom('a', 'b', '*'), maxLength: 6 });
  await fc.assert(
    fc.property(fc.array(fc.tuple(pattern, fc.boolean())), fc.array(name), (patterns, names) => {
      const items = patterns.map(([text]) => ({ glob: compileGlob(text) }));
      const index = new GlobIndex<(typeof items)[number]>();
      for (const item of items) index.add(item);
      const kept = items.filter((_, i) => patterns[i]?.[1] === true);
      for (const item of items) if (!kept.includes(item)) index.delete(item);
      for (const each of names) {
        const expected = kept.filter(({ glob }) => glob.matches(each));
        expect(new Set(index.matching(each))).toEqual(new Set(expected));
      }
    }),
  );
});

test('finds an item once, although another prefix is longer than the name', () => {
  const index = new GlobIndex();
  for (const pattern of ['a.service*', 'a-longer-name*']) index.add({ glob: compileGlob(pattern) });
  expect(index.matching('a.service')).toHaveLength(1);
});
