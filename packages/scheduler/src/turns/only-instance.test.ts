import { createExplainer } from '../explain/explainer.ts';
import { checked, CheckedCluster, instancesOf } from '../testing/checked-cluster.ts';
import { textOf } from '../testing/planned-cluster.ts';

const app = 'app.service';

const notesOf = ({ cluster }: CheckedCluster, name = app): readonly string[] | undefined =>
  createExplainer().explain(cluster.snapshot(), name)?.notes.slice(0, 1);

describe.each<[string, (world: CheckedCluster) => unknown]>([
  ['a new file', (world) => world.roll([app], checked('v2'))],
  ['a rolling restart', (world) => world.roll([app])],
  ['a new credential', (world) => world.setKey()],
])('for %s, the only instance', (_, change) => {
  test.each([false, true])('serves until its successor does; new leaders: %s', (isChanging) => {
    const world = new CheckedCluster().run([app], checked('v1'));
    expect(notesOf(world)).toEqual([
      'a rolling change starts it on another machine first, because it is the only instance that is up',
    ]);
    change(world);
    for (let i = 0; isChanging && i < 6; i += 1) {
      world.lead();
      world.changeLeader();
    }
    expect(world.fewestServing()).toBe(1);
    expect([world.cluster.where(), world.started]).toEqual([{ [app]: ['m2'] }, [app]]);
    expect([world.waiting(app), world.cluster.moves]).toEqual([undefined, null]);
  });

  test('is tried on one machine, and runs on where it was if that fails', () => {
    const world = new CheckedCluster(4).run([app], checked('v1'));
    world.sick.add('m2');
    change(world);
    expect(world.fewestServing()).toBe(1);
    expect([world.cluster.where(), world.started]).toEqual([{ [app]: ['m1'] }, [app]]);
    const reason = expect.stringMatching(/failed on m2: .*connect to port 80: refused/);
    expect([world.versions(), world.waiting(app)]).toEqual([['v1'], { reason, isStuck: true }]);
  });

  test('is restarted in place if the other machine is lost before the move begins', () => {
    const world = new CheckedCluster(2).run([app], checked('v1'));
    change(world);
    world.lead();
    world.cluster.machine('m2', {}, 1);
    expect(world.history(app)).toEqual(['m1', 'none', 'm1']);
    expect(world.waiting(app)).toBeUndefined();
  });
});

test.each<[string, string, string, ((world: CheckedCluster) => unknown)?]>([
  ['its MaxUnavailable= lets it be down', 'MaxUnavailable=1', ''],
  ['it must not run twice', 'OnPartition=stop', ''],
  ['it must not run twice', 'Sticky=yes', ''],
  ['it has MachineID=m1', 'MachineID=m1', ''],
  ['it has data in /var/lib/app, and no Sticky=no', '', 'StateDirectory=app'],
  ['no other machine can take it', '', '', ({ cluster }) => cluster.cordon('m2')],
  ['it is global', 'Global=true', '', ({ cluster }) => cluster.cordon('m2')],
  [
    'it follows db.service',
    'MachineOf=db.service',
    '',
    ({ cluster }) => cluster.unit('db.service'),
  ],
  [
    'side.service would have to come along, and must not run twice',
    '',
    '',
    ({ cluster }) => cluster.unit('side.service', `MachineOf=${app}\nOnPartition=stop`),
  ],
])('it is restarted in place, because %s', (...[reason, fleet, service, arrange]) => {
  const world = new CheckedCluster(2);
  arrange?.(world);
  world.run([app], checked('v1', fleet, service));
  expect(notesOf(world)).toEqual([`a rolling change restarts it in place, because ${reason}`]);
  world.roll([app], checked('v2', fleet, service));
  expect(world.history(app)).toEqual(['m1', 'none', 'm1']);
  expect([world.started, world.waiting(app)]).toEqual([[app], undefined]);
});

test.each([
  ['', 'successor-first', 'it is the only instance that is up', 'm2'],
  ['StateDirectory=app', 'in-place', 'it has data in /var/lib/app, and no Sticky=no', 'm1'],
])('a plan names the way and the machine: %j', (service, order, reason, machine) => {
  const world = new CheckedCluster().run([app], checked('v1', '', service));
  const next = new CheckedCluster().run([app], checked('v2')).cluster;
  const request = { units: [...next.units.values()], files: next.files, destroyed: [] };
  const { ways, units } = createExplainer().preview(world.cluster.snapshot(), {
    ...request,
    rolling: [app],
  });
  expect(ways).toEqual(new Map([[app, { order, reason }]]));
  expect(units[0]?.reason).toContain(`it is on ${machine}`);
  world.roll([app], checked('v2')).finish();
  expect(world.copies(app)).toEqual([machine]);
});

test('with Sticky=no its data do not keep it, and a follower comes along', () => {
  const text = (version: string): string => checked(version, 'Sticky=no', 'StateDirectory=app');
  const world = new CheckedCluster().run([app], text('v1'));
  world.run(['side.service'], textOf(`MachineOf=${app}`)).roll([app], text('v2'));
  expect(world.fewestServing()).toBe(2);
  expect(world.cluster.where()).toEqual({ [app]: ['m2'], 'side.service': ['m2'] });
});

test('an instance that is unhealthy itself is restarted in place', () => {
  const world = new CheckedCluster().run([app], checked('bad')).roll([app], checked('v2'));
  expect(world.history(app)).toEqual(['m1', 'none', 'm1']);
});

test('two units that need the same spare machine take it in turn', () => {
  const units = [app, 'api.service'];
  const world = new CheckedCluster().run(units, checked('v1', 'Ports=80'));
  world.roll(units, checked('v2', 'Ports=80'));
  world.finish(() => {
    expect(world.serving()).toBeGreaterThanOrEqual(2);
    for (const name of units) expect(world.waiting(name)?.isStuck).not.toBe(true);
  });
  expect(world.versions()).toEqual(['v2', 'v2']);
});

test('of two instances, none moves while the other is up or on its way', () => {
  const web = instancesOf(2);
  const world = new CheckedCluster().run(web, checked('v1'));
  const before = world.cluster.where();
  expect(world.roll(web, checked('v2')).fewestServing()).toBe(1);
  expect([world.cluster.where(), world.versions()]).toEqual([before, ['v2', 'v2']]);
});

test('a credential moves an instance with its old file while the new one has failed', () => {
  const world = new CheckedCluster().run([app], checked('v1'));
  world.roll([app], checked('bad')).finish();
  world.setKey();
  world.finish(() =>
    expect([world.serving() > 0, world.versions()]).toEqual([
      true,
      expect.not.arrayContaining(['bad']),
    ]),
  );
  expect([world.cluster.where(), world.versions()]).toEqual([{ [app]: ['m2'] }, ['v1']]);
});

describe.each([
  ['MaxUnavailable=0', 'b.service'],
  ['MaxUnavailable=0', 'b*.service'],
  ['Check=tcp:80', 'b.service'],
])('a follower with %s that is to follow %s', (fleet, peer) => {
  const side = 'side.service';
  const start = (): CheckedCluster =>
    new CheckedCluster()
      .run(['a.service', 'b.service'], textOf(''))
      .run([side], textOf(`${fleet}\nMachineOf=a.service`));

  test('goes there without being down, and its old peer stays', () => {
    const world = start().roll([side], textOf(`${fleet}\nMachineOf=${peer}`));
    expect(world.history(side)).toEqual(['m1', 'm1 m2', 'm2']);
    expect([world.started, world.copies('a.service')]).toEqual([[side], ['m1']]);
  });

  test('stays with its old peer if it fails there', () => {
    const world = start().roll([side], textOf(`${fleet}\nMachineOf=${peer}`));
    world.badMachine = 'm2';
    expect(world.history(side)).toEqual(['m1']);
    expect([world.cluster.where()[side], world.started]).toEqual([['m1'], []]);
  });
});

test('a follower that must not run twice leaves its old peer when it needs another machine', () => {
  const world = new CheckedCluster();
  world.cluster.machine('m2', { disk: 'ssd' });
  world
    .run(['a.service', 'b.service'], textOf(''))
    .run(['side.service'], textOf('OnPartition=stop\nMachineOf=a.service'))
    .roll(
      ['side.service'],
      textOf('OnPartition=stop\nMachineOf=b.service\nMachineMetadata=disk=ssd'),
    );
  expect(world.history('side.service')).toEqual(['m1', 'none', 'm2']);
  expect(world.started).toEqual(['side.service']);
});
