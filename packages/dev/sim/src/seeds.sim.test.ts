import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Defect } from './faults/planted.ts';
import { simulate } from './simulation.ts';

// A run takes a few seconds, but longer if the machine is busy.
jest.setTimeout(120_000);

const minutes = 6;
const run = (seed: number) => simulate({ seed, minutes, without: new Set(), print: null });
const loseServers = (seed: number) =>
  simulate({ seed, minutes: 3, scenario: 'lost-server', without: new Set(), print: null });

describe.each([
  { title: 'the first seeds', seeds: [1, 2, 3] },
  { title: 'more seeds [nightly]', seeds: Array.from({ length: 13 }, (_, i) => i + 4) },
])('$title', ({ seeds }) => {
  test.each(seeds)('seed %i violates nothing', async (seed) => {
    const { violation, trace } = await run(seed);
    expect({ violation, trace }).toEqual({ violation: null, trace: [] });
  });
});

test('sticky units change their machine by move and by forget, and in no other way [nightly]', async () => {
  const seen = new Set<string>();
  for (let seed = 1; seed <= 12; seed += 1) {
    const { violation, trace, counts } = await simulate({
      seed,
      minutes: 3,
      scenario: 'sticky',
      without: new Set(),
      print: null,
    });
    expect({ seed, violation, trace }).toEqual({ seed, violation: null, trace: [] });
    for (const [what, count] of Object.entries(counts)) if (count > 0) seen.add(what);
  }
  expect([...seen]).toEqual(expect.arrayContaining(['new homes by move', 'new homes by forget']));
});

describe('jobs with Once=yes [nightly]', () => {
  const seeds = [1, 2, 3, 4];
  const options = { minutes: 3, scenario: 'once', without: new Set<never>(), print: null } as const;

  test.each(seeds)('run, but never again unasked: seed %i', async (seed) => {
    const { violation, trace, counts } = await simulate({ ...options, seed });
    expect({ violation, trace }).toEqual({ violation: null, trace: [] });
    expect(counts['runs with Once=yes']).toBeGreaterThan(0);
  });

  test('O1 catches a leader that forgets the runs that were cut off', async () => {
    const defect: Defect = (change) => {
      if (change.runs === undefined) return change;
      const runs = change.runs.runs.filter(
        ({ outcome }) => outcome !== 'lost' && outcome !== 'failed',
      );
      return { ...change, runs: { ...change.runs, runs } };
    };
    const seen: unknown[] = [];
    for (const seed of seeds)
      seen.push((await simulate({ ...options, seed, defect })).violation?.invariant);
    expect(seen).toContain('O1');
  });
});

describe('projects, checks and reboots', () => {
  const options = {
    minutes: 1,
    scenario: 'changes',
    without: new Set<never>(),
    print: null,
  } as const;
  const seeds = Array.from({ length: 15 }, (_, i) => i + 41);

  test.each([
    ['an undone rename keeps to MaxUnavailable=', 505],
    ['an added instance with Rollback=no keeps its file in a drain', 993],
    ['a copy that returns does not claim its restart for a check again', 3234],
    ['a run that has not passed is not listed for the one before', 3476],
    ['a stop waits for clients although the watch of the names is behind', 3646],
    ['a copy that is rolled back is not restarted for its check', 4310],
  ])('%s', async (_, seed) => {
    expect((await simulate({ ...options, minutes: 0.75, seed })).violation).toBeNull();
  });

  test('violate nothing, although changes fail and copies are rolled back [nightly]', async () => {
    const seen = new Set<string>();
    for (const seed of seeds) {
      const { violation, trace, counts } = await simulate({ ...options, seed });
      expect({ seed, violation, trace }).toEqual({ seed, violation: null, trace: [] });
      for (const what of Object.keys(counts)) seen.add(what);
    }
    expect([...seen]).toEqual(
      expect.arrayContaining([
        'failures stored: unhealthy',
        'rollbacks',
        'restarts for checks',
        'stops after leaving the name',
        'reboots by muster',
        'requests that changed the project: rename',
        'requests that changed the project: retry',
        'requests that changed the project: undo',
      ]),
    );
  });

  test('violate nothing beside all other units [nightly]', async () => {
    const { violation, trace } = await simulate({
      ...options,
      scenario: 'projects',
      minutes: 3,
      seed: 1,
    });
    expect({ violation, trace }).toEqual({ violation: null, trace: [] });
  });
});

test('servers are lost with their members of etcd, and L1 is checked for them [nightly]', async () => {
  const seen = new Set<string>();
  for (let seed = 1; seed <= 4; seed += 1) {
    const { violation, trace, counts } = await loseServers(seed);
    expect({ seed, violation, trace }).toEqual({ seed, violation: null, trace: [] });
    for (const what of Object.keys(counts)) seen.add(what);
  }
  expect([...seen]).toEqual(
    expect.arrayContaining([
      "undisturbed losses of etcd's leader",
      'undisturbed losses of another server',
      'units that had to leave an undisturbed loss in time',
    ]),
  );
});

test('the same seed gives the same elections [nightly]', async () => {
  expect(await loseServers(1)).toEqual(await loseServers(1));
});

test('the same seed gives exactly the same trace [nightly]', async () => {
  const first = await run(7);
  const second = await run(7);
  expect(second).toEqual(first);
  expect((await run(8)).digest).not.toBe(first.digest);
});

const node = join(import.meta.dirname, '../../../../scripts/node');
const program = join(import.meta.dirname, 'main.ts');

test('the command that is printed for a violation gives the same trace [nightly]', async () => {
  const args = [program, '--first', '7', '--seeds', '1', '--minutes', String(minutes), '--trace'];
  const { stdout } = await promisify(execFile)(node, args, { maxBuffer: 1 << 26 });
  expect(stdout).toContain(`seed 7: the trace has the digest ${(await run(7)).digest}`);
});

test.each([
  ['--seeds', '0'],
  ['--faults', 'earthquake'],
])('%s %s is refused', async (...args) => {
  const failed: unknown = await promisify(execFile)(node, [program, ...args]).catch(
    (error: unknown) => error,
  );
  expect(failed).toMatchObject({ code: 2 });
});
