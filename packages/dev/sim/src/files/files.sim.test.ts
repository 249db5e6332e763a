// suite: nightly
import { simulate } from '../simulation.ts';

// A run takes a fraction of a second, but much longer if the machine is busy.
jest.setTimeout(120_000);

const run = (seed: number) =>
  simulate({ seed, minutes: 0.15, scenario: 'files', without: new Set(), print: null });

test('nothing is violated, although bundles are sent, fetched and removed', async () => {
  const seen = new Set<string>();
  for (let seed = 1; seed <= 12; seed += 1) {
    const { violation, trace, counts } = await run(seed);
    expect({ seed, violation, trace }).toEqual({ seed, violation: null, trace: [] });
    for (const what of Object.keys(counts)) seen.add(what);
  }
  expect([...seen]).toEqual(
    expect.arrayContaining([
      'copies removed after their record',
      'copies removed from other machines than keepers',
      'keepers destroyed right after an apply',
      'records of trees removed',
      'requests done: undo',
      'stops for another release',
      'texts refused for a missing tree',
    ]),
  );
});

test.each([
  ['each tree gets its turn to be checked for rot', 191],
  ['all units run after a keeper was destroyed during its turn', 216],
  ['a store that is emptied during a restart is filled again', 249],
  ['a unit that was started without etcd gives way to its new incarnation', 308],
  ['an upload with an old view does not mark a removed tree as safe', 835],
  ['a tree that is lost during the fetch of the next one is fetched again', 678],
])('%s', async (_, seed) => {
  expect((await run(seed)).violation).toBeNull();
});

test('the same seed gives the same trace', async () => {
  expect(await run(3)).toEqual(await run(3));
});
