import { buildModel } from '../planner/incremental-model.ts';
import { checked, CheckedCluster, instancesOf } from '../testing/checked-cluster.ts';

const web = instancesOf(3);
const minuteMs = 60_000;

/** Lets time pass. @returns the seconds from now at which a copy was started */
function startsWithin(world: CheckedCluster, ms: number): number[] {
  const { cluster, started } = world;
  const [from, before] = [cluster.now, started.length];
  const times: number[] = [];
  world.endsAt = from + ms;
  world.finish(() => {
    while (before + times.length < started.length) times.push((cluster.now - from) / 1_000);
  });
  cluster.now = world.endsAt;
  return times;
}

/** The machines of the copies that were restarted and are not up again. */
function marked({ cluster }: CheckedCluster): string[] {
  const copies = [...cluster.assignments.values()].flatMap((of) => [...of.values()]);
  return copies.filter(({ restartOf }) => restartOf !== undefined).map(({ machine }) => machine);
}

describe.each([
  ['instances', web, 'CheckRestartSec=1min'],
  ['global copies', ['all.service'], 'CheckRestartSec=1min\nGlobal=true'],
])('of unhealthy %s', (_, names, fleet) => {
  test('one is restarted at doubling intervals, and the others are left alone', () => {
    const world = new CheckedCluster().run(names, checked('v1', fleet));
    world.sick.add('v1');
    const minutes = startsWithin(world, 50 * minuteMs).map((seconds) => seconds / 60);
    expect([minutes, marked(world)]).toEqual([[1, 3, 7, 15, 30, 45], ['m1']]);
    world.sick.delete('v1');
    expect([startsWithin(world, 60 * minuteMs), marked(world)]).toEqual([[], []]);
    expect(buildModel(world.cluster.snapshot(), new Map()).unhealthy.size).toBe(0);
  });

  test('MaxUnavailable= are restarted, also by a new leader', () => {
    const world = new CheckedCluster().run(names, checked('v1', `${fleet}\nMaxUnavailable=2`));
    world.sick.add('m2').add('m3');
    expect(startsWithin(world, 90_000)).toEqual([60, 60]);
    world.sick.add('m1');
    world.changeLeader();
    expect([startsWithin(world, 90_000), marked(world)]).toEqual([
      [60, 60],
      ['m2', 'm3'],
    ]);
  });

  test('no other is restarted if they recover a moment after the restarted one', () => {
    const world = new CheckedCluster().run(names, checked('v1', fleet));
    const backAt = world.cluster.now + 70_000;
    world.isUnhealthy = ({ machine }) =>
      world.cluster.now < backAt + (machine === 'm1' ? 0 : 4_000);
    const starts = [70_000, 4_000, 60_000].flatMap((ms) => startsWithin(world, ms));
    expect([starts, world.serving(), marked(world)]).toEqual([[60], 3, []]);
  });

  test('the next is restarted when the one before is up again', () => {
    const world = new CheckedCluster().run(names, checked('v1', fleet));
    const hung = new Set(['m1', 'm2', 'm3']);
    world.isUnhealthy = ({ machine }) => hung.has(machine);
    world.finish(() => {
      expect(marked(world).length).toBeLessThanOrEqual(1);
      for (const [machine, units] of world.running) if (units.size === 0) hung.delete(machine);
    });
    expect([world.started.length, world.serving(), marked(world)]).toEqual([3, 3, []]);
  });
});

test('without CheckRestartSec= nothing is restarted', () => {
  const world = new CheckedCluster().run(web, checked('bad'));
  expect(startsWithin(world, 60 * minuteMs)).toEqual([]);
  expect(buildModel(world.cluster.snapshot(), new Map()).unhealthy.size).toBe(0);
});

describe('when a restart is due', () => {
  const fleet = 'CheckRestartSec=1min';
  let world: CheckedCluster;
  beforeEach(() => {
    world = new CheckedCluster().run(web, checked('v1', fleet));
    world.sick.add('v1');
    startsWithin(world, minuteMs - 1);
    world.cluster.now += 1;
  });

  test('it waits while another instance has its turn in a rolling update', () => {
    world.roll(web, checked('v2', fleet)).lead();
    expect([world.versions(), marked(world)]).toEqual([['v1', 'v1', 'v2'], []]);
    world.endsAt = Infinity;
    world.finish(() => expect(marked(world).length).toBeLessThanOrEqual(1));
    expect([world.versions(), world.serving(), marked(world)]).toEqual([['v2', 'v2', 'v2'], 3, []]);
  });

  test('a drain still ends', () => {
    world.cluster.drain('m1');
    startsWithin(world, 1_000);
    expect(world.cluster.maintenance.get('m1')?.task?.state).toBe('drained');
    expect(marked(world)).toHaveLength(1);
  });

  test('a machine whose musterd was stopped gets no order', () => {
    world.cluster.machine('m1', {}, 1);
    world.lead();
    expect(marked(world)).toEqual(['m2']);
  });
});
