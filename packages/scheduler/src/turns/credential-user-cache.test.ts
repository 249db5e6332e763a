import * as fc from 'fast-check';
import { Planner } from '../planner/planner.ts';
import { ChangeFinder } from '../testing/change-finder.ts';
import { MovingCluster } from '../testing/moving-cluster.ts';
import { PlannedCluster } from '../testing/planned-cluster.ts';

const machines = ['m1', 'm2', 'm3'];

function textOf(credentials: readonly string[], fleet: string): string {
  const lines = credentials.map((name) => `LoadCredential=${name}\n`).join('');
  return `[Service]\nExecStart=/bin/app\n${lines}[X-Fleet]\n${fleet}\n`;
}

function set(cluster: PlannedCluster, name: string): void {
  const modRevision = cluster.revision++;
  const record = { name, size: 1, origin: { by: 'kim' }, restartRevision: modRevision };
  cluster.credentials.set(name, { ...record, modRevision });
}

/** Returns running units, for which the credential `a` has just got a new value. */
function renewed(files: readonly (readonly [string, string])[]): MovingCluster {
  const cluster = new PlannedCluster();
  for (const id of machines) cluster.machine(id);
  const world = new MovingCluster(cluster);
  for (const name of ['a', 'b']) set(cluster, name);
  for (const [name, text] of files) cluster.file(name, text);
  world.finish();
  set(cluster, 'a');
  return world;
}

function round(world: MovingCluster): void {
  world.lead();
  for (const id of world.cluster.machines.keys()) world.act(id);
  world.cluster.now += 1000;
}

test('a turn reads no more records if ten times as many units name the credential', () => {
  const readsAmong = (length: number): number => {
    const text = textOf(['a'], 'MinReadySec=0');
    const world = renewed(Array.from({ length }, (_, i) => [`web@${i}.service`, text] as const));
    const { cluster } = world;
    const planner = new Planner(new ChangeFinder(() => cluster.snapshot()), new Map());
    const options = { now: 0, certainAfterMs: 0, absentSince: new Map() };
    for (let i = 0; i < length; i += 1) round(world);
    planner.plan(planner.read(), options);
    const before = new Map([...cluster.states].map(([name, states]) => [name, new Map(states)]));
    round(world);
    round(world);
    // These agents report all their units anew, and real ones only the restarted one.
    for (const [name, states] of before)
      if (name !== world.started.at(-1)) cluster.states.set(name, states);
    const reads = jest.fn(cluster.states.get.bind(cluster.states));
    cluster.states.get = reads;
    const unitReads = jest.fn(cluster.units.get.bind(cluster.units));
    cluster.units.get = unitReads;
    expect(planner.plan(planner.read(), options).changes).toHaveLength(1);
    return reads.mock.calls.length + unitReads.mock.calls.length;
  };
  expect(readsAmong(40)).toBe(readsAmong(4));
});

test('whatever happens during the turns, each plan is that which judges all units', async () => {
  const names = ['a@1', 'a@2', 'a@3', 'b', 'c', 'd@1', 'd@2'].map((name) => `${name}.service`);
  const text = fc
    .tuple(
      fc.constantFrom(['a'], ['a'], ['a', 'b'], ['b'], []),
      fc.constantFrom('', '', 'MinReadySec=0', 'MaxUnavailable=0', 'Global=true', 'Sticky=yes'),
    )
    .map(([credentials, fleet]) => textOf(credentials, fleet));
  const target = fc.record({
    unit: fc.constantFrom(...names),
    id: fc.constantFrom(...machines),
    text,
  });
  const event = fc.constantFrom<
    (world: MovingCluster, on: Record<'unit' | 'id' | 'text', string>) => unknown
  >(
    round,
    (world) => world.changeLeader(),
    (world, { unit }) => world.broken.delete(unit) || world.broken.add(unit),
    (world, { unit, id }) =>
      world.running.get(id)?.delete(unit) === true && world.cluster.state(unit, id, 'failed'),
    ({ cluster }) => set(cluster, 'b'),
    ({ cluster }, { id }) => cluster.machine(id, {}, 1),
    ({ cluster }, { id }) => cluster.machine(id),
    ({ cluster }, { id }) => cluster.drain(id),
    ({ cluster }, { unit }) => cluster.units.delete(unit),
    ({ cluster }, on) => cluster.file(on.unit, on.text),
    ({ cluster }, on) => cluster.units.has(on.unit) && cluster.roll(on.unit, on.text),
  );
  const files = fc.tuple(...names.map((name) => fc.tuple(fc.constant(name), text)));
  const steps = fc.array(fc.tuple(fc.nat(4), event, target), { minLength: 6, maxLength: 10 });
  await fc.assert(
    fc.property(files, steps, (given, taken) => {
      const world = renewed(given);
      for (const [rounds, happen, on] of taken) {
        for (let i = 0; i < rounds; i += 1) round(world);
        happen(world, on);
        expect(() => world.cluster.plan()).not.toThrow();
      }
    }),
    { numRuns: 30, seed: 1, endOnFailure: true },
  );
});
