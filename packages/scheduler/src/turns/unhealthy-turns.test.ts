import { dryRun } from '../explain/dry-run.ts';
import { createExplainer } from '../explain/explainer.ts';
import { buildModel } from '../planner/incremental-model.ts';
import { checked, CheckedCluster, instancesOf } from '../testing/checked-cluster.ts';
import { textOf } from '../testing/planned-cluster.ts';

const web = instancesOf(4);

const count = (world: CheckedCluster, version: string): number =>
  world.versions().filter((each) => each === version).length;

describe.each([
  ['instances', web, ''],
  ['global copies', ['all.service'], 'Global=true'],
])('unhealthy %s', (_, names, kind) => {
  test.each([
    ['', 1],
    ['MaxUnavailable=2', 2],
    ['MaxUnavailable=0', 1],
  ])('get a corrected file in turn: %j', (limit, most) => {
    const fleet = `${kind}\n${limit}`;
    const world = new CheckedCluster(4).run(names, checked('bad', fleet));
    world.roll(names, checked('v2', fleet));
    let unavailable = 0;
    world.finish(() => (unavailable = Math.max(unavailable, count(world, 'v2') - world.serving())));
    expect([unavailable, count(world, 'v2'), world.started.length]).toEqual([most, 4, 4]);
  });

  test('come before those that are up', () => {
    const world = new CheckedCluster(4).run(names, checked('v1', kind));
    world.sick.add('m3');
    world.finish();
    world.roll(names, checked('v2', kind));
    const { changes } = world.cluster.plan();
    expect(changes.flatMap(({ assign }) => assign.map(({ machine }) => machine))).toEqual(['m3']);
    world.lead();
    world.sick.delete('m3');
    expect([world.fewestServing(), count(world, 'v2')]).toEqual([3, 4]);
  });

  test('that have not passed their check yet do not hold up a corrected file', () => {
    const world = new CheckedCluster(4).run(names, checked('bad', kind));
    const check = { status: 'pending', hasPassed: false } as const;
    for (const [name, copies] of world.cluster.assignments)
      for (const machine of copies.keys()) world.cluster.state(name, machine, 'active', { check });
    world.roll(names, checked('v2', kind)).lead();
    expect(count(world, 'v2')).toBe(1);
  });

  test('go back to the last healthy version all at once', () => {
    const world = new CheckedCluster(4).run(names, checked('v1', kind));
    const fleet = `${kind}\nMinReadySec=1h`;
    world.endsAt = world.cluster.now + 60_000;
    world.roll(names, checked('v2', `${fleet}\nMaxUnavailable=3\nRollback=no`)).finish();
    world.sick.add('v2');
    world.finish();
    expect(count(world, 'v2')).toBe(3);
    world.roll(names, checked('v1', kind), 'b').lead();
    expect(count(world, 'v1')).toBe(4);
  });

  test('stop a wrong credential at the first one, and the right one goes on', () => {
    const world = new CheckedCluster(4).run(names, checked('v1', kind));
    world.sick.add(world.setKey());
    expect([world.fewestServing(), world.started.length]).toEqual([3, 1]);
    world.setKey();
    expect([world.fewestServing(), world.serving(), world.started.length]).toEqual([3, 4, 5]);
  });

  test('are not all restarted for a credential that does not mend them', () => {
    const world = new CheckedCluster(4).run(names, checked('bad', kind));
    world.setKey();
    world.finish();
    expect(world.started).toHaveLength(1);
  });
});

test.each([
  ['a completed revision', 1, 4],
  ['a revision that was never completed', 2, 1],
])('after a complete change, the undo to %s', (_, restores, atOnce) => {
  const world = new CheckedCluster(4).run(web, checked('bad')).roll(web, checked('v1'), 'shop/4');
  const { units } = world.cluster;
  for (const [name, unit] of units)
    units.set(name, { ...unit, project: { name: 'shop', revision: 4 } });
  const project = { name: 'shop', revision: 4, written: 4, unwritten: [], done: [1, 3] };
  const revision = {
    project: 'shop',
    number: 4,
    restores,
    origin: { by: 'kim' },
    units: new Map([...units].map(([name, unit]) => [name, { ...unit, since: 4 }])),
    dropped: new Map(),
    adopted: new Map(),
    needRoom: [],
    createRevision: 1,
  };
  const snapshot = {
    ...world.cluster.snapshot(),
    projects: new Map([['shop', { ...project, modRevision: 1 }]]),
    projectRevisions: new Map([['shop', new Map([[4, revision]])]]),
  };
  expect(dryRun(buildModel(snapshot, new Map())).changes.size).toBe(atOnce);
});

describe('a drain', () => {
  test.each(['', 'OnPartition=stop', 'MaxUnavailable=0'])(
    'moves an unhealthy instance once, and ends: %j',
    (fleet) => {
      const world = new CheckedCluster(4).run(web, checked('bad', fleet));
      world.cluster.drain('m1');
      world.finish();
      expect(world.cluster.maintenance.get('m1')?.task?.state).toBe('drained');
      expect([world.started, world.running.get('m1')?.size]).toEqual([['web@1.service'], 0]);
    },
  );

  test('does not stop the last instance that is up', () => {
    const world = new CheckedCluster(4).run(instancesOf(2), checked('v1', 'OnPartition=stop'));
    world.sick.add('m2');
    world.finish();
    world.cluster.drain('m1');
    expect([world.fewestServing(), world.copies('web@1.service')]).toEqual([1, ['m1']]);
    world.sick.delete('m2');
    expect([world.fewestServing(), world.copies('web@1.service')]).toEqual([1, ['m3']]);
  });

  test('ends the old copy only for one that passes its check', () => {
    const world = new CheckedCluster().run(['app.service'], checked('v1'));
    world.sick.add('m2');
    world.cluster.drain('m1');
    expect([world.fewestServing(), world.copies('app.service')]).toEqual([1, ['m3']]);
  });
});

test('MinReadySec= begins anew after a copy was unhealthy', () => {
  const world = new CheckedCluster().run(['app.service'], checked('v1', 'MinReadySec=10s'));
  const { cluster } = world;
  world.endsAt = cluster.now;
  cluster.lose('m1');
  world.finish();
  world.sick.add('v1');
  cluster.now += 9_000;
  world.finish();
  world.sick.delete('v1');
  world.act('m2');
  world.lead();
  expect(world.wakeAt).toBe(cluster.now + 10_000);
});

test('Reschedule= does not move an unhealthy copy', () => {
  const world = new CheckedCluster().run(['app.service'], checked('bad', 'Reschedule=on-failure'));
  expect([world.cluster.where(), world.wakeAt]).toEqual([{ 'app.service': ['m1'] }, null]);
  expect(world.cluster.placements.get('app.service')?.failures).toBeUndefined();
});

test.each([
  [{ status: 'failing', isAdvisory: true }, 1],
  [{ status: 'failing' }, 0],
  [{ status: 'pending' }, 0],
] as const)('a rebalance moves only copies that serve: %j', (verdict, moves) => {
  const names = instancesOf(2);
  const { cluster } = new CheckedCluster(1).run(names, textOf(''));
  const check = { ...verdict, hasPassed: false };
  for (const name of names) cluster.state(name, 'm1', 'active', { check });
  cluster.machine('m2');
  expect(createExplainer().rebalance(cluster.snapshot()).moves).toHaveLength(moves);
});

test('the verdict of a container without Check= changes no turn and no drain', () => {
  const world = new CheckedCluster(4).run(web, textOf(''));
  const { cluster } = world;
  const check = { status: 'failing', hasPassed: true, isAdvisory: true } as const;
  cluster.state('web@3.service', 'm3', 'active', { check }).drain('m3');
  world.roll(web, `${textOf('')}[Service]\nNice=1\n`);
  expect(cluster.plan().changes.map(({ unit }) => unit)).toEqual(['web@1.service']);
  world.lead();
  expect(cluster.moves?.moves).toMatchObject([{ from: 'm3', order: 'successor-first' }]);
});
