import type { Invariant } from '../checks/invariants.ts';
import { Totals } from '../report.ts';
import { DeploysSimulation } from './simulation.ts';
import type { RequestOptions } from './user.ts';

jest.setTimeout(1_200_000);

const options = { minutes: 3, without: new Set<never>(), print: null };
const run = (seed: number, defect?: RequestOptions) =>
  new DeploysSimulation({ ...options, seed }, defect).run();

test.each([1, 2, 3])(
  'each deploy ends with a whole folder or a true reason: seed %i',
  async (seed) => {
    const { violation, trace, counts } = await run(seed);
    expect({ violation, trace }).toEqual({ violation: null, trace: [] });
    expect(counts['ended: deployed']).toBeGreaterThan(0);
  },
);

test('each deploy ends with a whole folder or a true reason in 200 seeds [nightly]', async () => {
  const totals = new Totals();
  for (let seed = 1; seed <= 200; seed += 1) {
    const outcome = await run(seed);
    expect(outcome).toMatchObject({ seed, violation: null });
    totals.add(outcome);
  }
  const summary = totals.render(0);
  const expected = [
    'apply: during a rollout',
    'ended: rolled back',
    'ended: undone by hand',
    'ended: stuck, because a secret is not set',
    'ended: stuck, because the data may be converted',
    'ended: stuck, because the job has failed',
    'ended: stuck, because there is no room',
    'left: cache.service',
    'left: db.service',
    'rollout retry: deploys a revision again',
    'secret set: accepted',
  ];
  expect(expected.filter((what) => !summary.includes(what))).toEqual([]);
});

const defaults = { overlays: [] };

test.each<[Invariant, string, RequestOptions]>([
  ['V2', 'lack the defaults', {}],
  ['V2', 'do not prune', { defaults, prune: false }],
  ['V2', 'are not rolled back', { defaults, atomic: false }],
  ['V3', 'prune units with data', { defaults, prune: true }],
  ['V4', 'are rolled back for any reason', { defaults, atomic: true }],
])('%s catches requests that %s [nightly]', async (invariant, what, defect) => {
  let caught = 0;
  for (let seed = 1; seed <= 20; seed += 1)
    if ((await run(seed, defect)).violation?.invariant === invariant) caught += 1;
  process.stderr.write(`${invariant}: ${caught} of 20 seeds fail with requests that ${what}\n`);
  expect(caught).toBeGreaterThan(2);
});

test('the same seed gives exactly the same trace [nightly]', async () => {
  expect(await run(7)).toEqual(await run(7));
});
