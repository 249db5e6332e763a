import { changesWhateverIsBuilt } from './apply-directories.ts';

describe('whether a plan is certain to change a unit, before its build has run', () => {
  test.each([
    ['a new unit is a change', 'create', [], true],
    ['a destroyed unit is a change', 'destroy', [], true],
    ['an edited option is a change, also beside new files', 'update', ['X-Files', 'Service'], true],
    ['new files alone are not, as the build may give the same ones', 'update', ['X-Files'], false],
    ['a unit that keeps its edits by hand is no change', 'keep', ['Service'], false],
    ['a dropped unit that is not pruned is no change', 'leave', [], false],
  ] as const)('%s', (_title, action, changedSections, isCertain) => {
    const change = { name: 'A', before: ['1'], after: ['2'], needsRestart: true };
    const options = changedSections.map((section) => ({ ...change, section }));
    expect(changesWhateverIsBuilt([{ action, options }])).toBe(isCertain);
  });
});
