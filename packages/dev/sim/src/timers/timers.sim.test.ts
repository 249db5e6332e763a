import type { Outcome } from '../run.ts';
import type { ViewDefect } from '../stateful/rig.ts';
import { beforeUpgrade } from '../stateful/rig.ts';
import { TimersSimulation } from './simulation.ts';

jest.setTimeout(1_200_000);

const options = { minutes: 3, without: new Set<never>(), print: null };
const run = (seed: number, defect?: ViewDefect) =>
  new TimersSimulation({ ...options, seed }, defect).run();

async function runFirst(seeds: number, defect?: ViewDefect): Promise<Outcome[]> {
  const outcomes: Outcome[] = [];
  for (let seed = 1; seed <= seeds; seed += 1) outcomes.push(await run(seed, defect));
  return outcomes;
}

const total = (outcomes: readonly Outcome[], verdict: string): number =>
  outcomes.reduce((sum, { counts }) => sum + (counts[`due time: ${verdict}`] ?? 0), 0);

test.each([1, 2])('each due time runs once or is reported: seed %i', async (seed) => {
  const outcome = await run(seed);
  expect(outcome).toMatchObject({ violation: null, trace: [] });
  expect(total([outcome], 'ran on time')).toBeGreaterThan(0);
});

test('each due time runs once or is reported in 200 seeds [nightly]', async () => {
  const outcomes = await runFirst(200);
  expect(outcomes.filter(({ violation }) => violation !== null)).toEqual([]);
  const expected = ['made up for', 'reported, too late', 'reported, a later time was due'];
  expect(expected.filter((verdict) => total(outcomes, verdict) === 0)).toEqual([]);
});

test('Q1 catches timers that neither stop nor make up for a run [nightly]', async () => {
  const outcomes = await runFirst(30, beforeUpgrade);
  const caught = outcomes.filter(({ violation }) => violation?.invariant === 'Q1').length;
  const [twice, lost] = ['ran twice', 'neither ran nor was reported'].map((verdict) =>
    total(outcomes, `Q1: ${verdict}`),
  );
  process.stderr.write(
    `Q1: ${caught} of 30 seeds fail with the planted defect; ${twice} times ran twice, ${lost} were lost\n`,
  );
  expect(twice).toBeGreaterThan(0);
  expect(lost).toBeGreaterThan(0);
});
