import type { Outcome } from '../run.ts';
import { beforeUpgrade } from './rig.ts';
import type { ViewDefect } from './rig.ts';
import { StatefulSimulation } from './simulation.ts';

jest.setTimeout(1_200_000);

const options = { minutes: 3, without: new Set<never>(), print: null };
const run = (seed: number, defect?: ViewDefect) =>
  new StatefulSimulation({ ...options, seed }, defect).run();

async function runFirst(seeds: number, defect?: ViewDefect): Promise<Outcome[]> {
  const outcomes: Outcome[] = [];
  for (let seed = 1; seed <= seeds; seed += 1) outcomes.push(await run(seed, defect));
  return outcomes;
}

test.each([1, 2, 3])('no unit starts without its data: seed %i', async (seed) => {
  const { violation, trace, counts } = await run(seed);
  expect({ violation, trace }).toEqual({ violation: null, trace: [] });
  expect(counts['starts with the data']).toBeGreaterThan(0);
});

test('no unit starts without its data in 200 seeds [nightly]', async () => {
  const outcomes = await runFirst(200);
  const failed = outcomes.filter(({ violation }) => violation !== null);
  const total = (what: string): number =>
    outcomes.reduce((sum, { counts }) => sum + (counts[what] ?? 0), 0);
  process.stderr.write(
    `H2: ${failed.length} of 200 seeds fail; ${total('starts with the data')} starts with the data\n`,
  );
  expect(failed).toEqual([]);

  const expected = [
    'starts with the data',
    'starts without the data, after Sticky=no',
    'starts without the data, after they were given up',
    'apply, rename: accepted',
    'apply, rename with %p: refused',
    'apply, directory: refused',
    'start --replace, directory: refused',
    'drain: accepted',
    'forget: accepted',
    'restore --empty: accepted',
  ];
  expect(expected.filter((what) => total(what) === 0)).toEqual([]);
});

test('H2 catches a scheduler that pins only units with Sticky=yes [nightly]', async () => {
  const outcomes = await runFirst(200, beforeUpgrade);
  const caught = outcomes.filter(({ violation }) => violation?.invariant === 'H2');
  process.stderr.write(`H2: ${caught.length} of 200 seeds fail with the planted defect\n`);
  expect(caught.length).toBeGreaterThan(50);
});

test('the same seed gives exactly the same trace [nightly]', async () => {
  expect(await run(7)).toEqual(await run(7));
});
