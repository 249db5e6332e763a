import { changesWhateverIsBuilt } from './apply-directories.ts';

test.each([
  ['create', [], true],
  ['destroy', [], true],
  ['update', ['X-Files', 'Service'], true],
  ['update', ['X-Files'], false],
  ['keep', ['Service'], false],
  ['leave', [], false],
] as const)(
  '%s with options in %j changes a unit whatever is built: %s',
  (action, sections, is) => {
    const change = { name: 'A', before: ['1'], after: ['2'], needsRestart: true };
    const options = sections.map((section) => ({ ...change, section }));
    expect(changesWhateverIsBuilt([{ action, options }])).toBe(is);
  },
);
