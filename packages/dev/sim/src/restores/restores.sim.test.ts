// suite: nightly
import { simulate } from '../simulation.ts';

// A run takes a second, but much longer if the machine is busy.
jest.setTimeout(120_000);

const run = (seed: number) =>
  simulate({ seed, minutes: 0.5, scenario: 'restores', without: new Set(), print: null });

test('nothing is violated, although units are kept, moved and started', async () => {
  const seen = new Set<string>();
  for (let seed = 1; seed <= 5; seed += 1) {
    const { violation, trace, counts } = await run(seed);
    expect({ seed, violation, trace }).toEqual({ seed, violation: null, trace: [] });
    for (const what of Object.keys(counts)) seen.add(what);
  }
  expect([...seen]).toEqual(
    expect.arrayContaining(['copies: kept-unknown', 'copies: kept-other-text', 'copies: starts']),
  );
});
