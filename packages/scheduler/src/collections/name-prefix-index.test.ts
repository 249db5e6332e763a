import * as fc from 'fast-check';
import { NamePrefixIndex } from './name-prefix-index.ts';

const name = fc.stringMatching(/^[ab@é]{0,3}$/);

test('finds each existing name with a prefix once, after any additions and removals', async () => {
  const step = fc.record({ name, isAdded: fc.boolean(), prefix: fc.option(name) });
  await fc.assert(
    fc.property(
      fc.array(name),
      fc.array(step),
      fc.integer({ min: 1, max: 5 }),
      (first, steps, most) => {
        const there = new Set(first);
        const list = new NamePrefixIndex(first, {
          exists: (each) => there.has(each),
          maxUnsorted: most,
        });
        for (const one of steps) {
          if (one.isAdded) there.add(one.name);
          else there.delete(one.name);
          if (one.isAdded) list.add(one.name);
          const { prefix } = one;
          if (prefix === null) continue;
          const found = [...list.startingWith(prefix)];
          expect(found).toHaveLength(new Set(found).size);
          const those = found.filter((each) => there.has(each)).sort();
          expect(those).toEqual([...there].filter((each) => each.startsWith(prefix)).sort());
        }
      },
    ),
  );
});
