import { splitHandoverStep } from './handovers.ts';

const instances = (name: string, count: number): string[] =>
  Array.from({ length: count }, (_, i) => `${name}@${i + 1}.service`);

test.each([
  [2, 2, ['1 for 1', '1 for 1']],
  [3, 2, ['2 for 1', '1 for 1']],
  [2, 3, ['1 for 1', '1 for 2']],
  [2, 1, ['2 for 1']],
  [0, 1, []],
])('%d old instances on a machine make room for %d new ones in steps', (old, added, expected) => {
  const steps = splitHandoverStep({ ends: instances('web', old), starts: instances('www', added) });
  expect(steps.map(({ ends, starts }) => `${ends.length} for ${starts.length}`)).toEqual(expected);
});
