import type { Maintenance } from '@muster/core/model/maintenance';
import { MovingCluster } from './testing/moving-cluster.ts';
import { PlannedCluster, textOf } from './testing/planned-cluster.ts';

/** Units run on the first machine; the others are empty. */
function clusterWith(
  units: Readonly<Record<string, string>>,
  machines: readonly string[] = ['m2'],
): MovingCluster {
  const cluster = new PlannedCluster().machine('m1');
  for (const [name, fleet] of Object.entries(units)) cluster.unit(name, fleet);
  cluster.settle();
  for (const id of machines) cluster.machine(id);
  const world = new MovingCluster(cluster);
  world.act('m1');
  return world;
}

function taskOf({ cluster }: MovingCluster, machine = 'm1'): Maintenance['task'] {
  return cluster.maintenance.get(machine)?.task;
}

test('services leave a drained machine without an interruption, and none come back', () => {
  const world = clusterWith({ 'a.service': '', 'b.service': '', 'c.service': '' });
  world.cluster.drain('m1');
  expect(world.history('a.service')).toEqual(['m1', 'm1 m2', 'm2']);
  expect(world.cluster.where()).toEqual({
    'a.service': ['m2'],
    'b.service': ['m2'],
    'c.service': ['m2'],
  });
  expect(taskOf(world)).toMatchObject({ state: 'drained', since: 7 });
  expect(world.cluster.moves).toBeNull();
  world.cluster.unit('d.service');
  world.finish();
  expect(world.cluster.where()['d.service']).toEqual(['m2']);
  expect(world.lead()).toBe(false);
});

test.each([
  ['OnPartition=stop', 'a.service'],
  ['', 'a.timer'],
])('a unit that may not run twice is stopped first: %s %s', (fleet, name) => {
  const world = clusterWith({ [name]: fleet });
  world.cluster.drain('m1');
  expect(world.history(name)).toEqual(['m1', 'none', 'm2']);
});

test('of the instances of a template, one at a time is down, or as many as MaxUnavailable= says', () => {
  for (const [option, most] of [
    ['', 1],
    ['\nMaxUnavailable=2', 2],
    ['\nMaxUnavailable=60%', 3],
  ] as const) {
    const names = [1, 2, 3, 4, 5, 6].map((i) => `web@${i}.service`);
    const fleet = `OnPartition=stop${option}`;
    const world = clusterWith(Object.fromEntries(names.map((name) => [name, fleet])));
    world.cluster.drain('m1');
    const down: number[] = [];
    world.finish(() => down.push(names.filter((name) => world.copies(name).length === 0).length));
    expect([option, Math.max(...down)]).toEqual([option, most]);
    expect(taskOf(world)?.state).toBe('drained');
  }
});

test('with MaxUnavailable=0 a unit stays if it would have to be stopped, unless forced', () => {
  const world = clusterWith({ 'a.service': 'OnPartition=stop\nMaxUnavailable=0' });
  world.cluster.drain('m1');
  expect(world.history('a.service')).toEqual(['m1']);
  expect(taskOf(world)?.state).toBe('drained');
  world.cluster.drain('m1', { isForced: true });
  expect(world.history('a.service')).toEqual(['m1', 'none', 'm2']);
});

test('a unit that does not run on the new machine runs on, and two others are tried', () => {
  const world = clusterWith({ 'a.service': '' }, ['m2', 'm3', 'm4', 'm5']);
  world.broken.add('a.service');
  world.cluster.drain('m1');
  expect(world.history('a.service')).toEqual(['m1']);
  expect(taskOf(world)).toMatchObject({
    state: 'drained',
    failed: { 'a.service': 'a.service failed on m4' },
  });
  world.broken.clear();
  world.cluster.drain('m1');
  expect(world.history('a.service')).toEqual(['m1', 'm1 m2', 'm2']);
});

test('a new copy that ends at once with success does not end the old one', () => {
  const world = clusterWith({ 'a.service': '' });
  world.ending.add('a.service');
  world.cluster.drain('m1');
  expect(world.history('a.service')).toEqual(['m1']);
  expect(taskOf(world)?.failed).toEqual({ 'a.service': 'a.service ended on m2' });
});

test('units that have to be together go together, and global and pinned ones stay', () => {
  const world = clusterWith({
    'db.service': '',
    'app.service': 'MachineOf=db.service',
    'all.service': 'Global=true',
    'near.service': 'MachineOf=all.service',
    'pinned.service': 'MachineID=m1',
    'with.service': 'MachineOf=pinned.service',
  });
  world.cluster.drain('m1');
  world.finish();
  expect(world.cluster.where()).toEqual({
    'db.service': ['m2'],
    'app.service': ['m2'],
    'all.service': ['m1', 'm2'],
    'near.service': ['m2'],
    'pinned.service': ['m1'],
    'with.service': ['m1'],
  });
});

test('a job that runs is waited for, and one that has finished stays', () => {
  const cluster = new PlannedCluster().machine('m1');
  const job = '[Service]\nType=oneshot\nExecStart=/bin/x\n';
  cluster.file('job.service', job).file('done.service', job).settle();
  cluster.machine('m2').state('job.service', 'm1', 'activating', { subState: 'start' });
  cluster.state('done.service', 'm1', 'inactive', { result: 'success' });
  const world = new MovingCluster(cluster.drain('m1'));
  for (let i = 0; i < 5; i += 1) world.lead();
  expect([taskOf(world)?.state, cluster.moves]).toEqual(['draining', null]);
  cluster.state('job.service', 'm1', 'inactive', { result: 'success' });
  for (let i = 0; i < 5; i += 1) world.lead();
  expect(taskOf(world)?.state).toBe('drained');
  expect(cluster.where()).toEqual({ 'job.service': ['m1'], 'done.service': ['m1'] });
});

test.each([
  ['has succeeded after many attempts', { flapping: 5 }],
  ['was skipped', { isSkipped: true as const }],
])('a job that %s is not run on another machine', (_, state) => {
  const cluster = new PlannedCluster().machine('m1');
  cluster.file('job.service', '[Service]\nType=oneshot\nExecStart=/bin/x\n').settle();
  cluster.machine('m2').state('job.service', 'm1', 'inactive', { result: 'success', ...state });
  const world = new MovingCluster(cluster.drain('m1'));
  for (let i = 0; i < 5; i += 1) world.lead();
  expect([taskOf(world)?.state, cluster.where()]).toEqual(['drained', { 'job.service': ['m1'] }]);
});

test('a drain goes on with another leader after each of its writes', () => {
  const units = { 'a.service': '', 'b.service': 'OnPartition=stop', 'c.timer': '' };
  for (let change = 0; change < 25; change += 1) {
    const world = clusterWith(units);
    world.cluster.drain('m1');
    for (let i = 0; i < change; i += 1) {
      world.lead();
      world.act('m1');
      world.act('m2');
    }
    world.changeLeader();
    const least: number[] = [];
    world.finish(() => least.push(world.copies('a.service').length));
    expect([change, Math.min(...least)]).toEqual([change, 1]);
    expect(Object.values(world.cluster.where())).toEqual([['m2'], ['m2'], ['m2']]);
  }
});

test('two drained machines do not send units to each other, and a unit without a place stays', () => {
  const world = clusterWith({ 'a.service': '' });
  world.cluster.drain('m1').drain('m2');
  expect(world.history('a.service')).toEqual(['m1']);
  expect([taskOf(world)?.state, taskOf(world, 'm2')?.state]).toEqual(['drained', 'drained']);
});

test('units that are down go at once, whatever the others of their template do', () => {
  const cluster = new PlannedCluster().machine('m1');
  const names = ['web@1.service', 'web@2.service', 'web@3.service'];
  for (const name of names) cluster.file(name, textOf('OnPartition=stop\nMaxUnavailable=0'));
  cluster.settle();
  cluster.machine('m2');
  const world = new MovingCluster(cluster);
  world.running.get('m1')?.delete('web@2.service');
  world.broken.add('web@2.service');
  world.act('m1');
  cluster.drain('m1');
  world.finish();
  const [one, two, three] = names.map((name) => cluster.where()[name]);
  expect([one, two, three]).toEqual([['m1'], ['m2'], ['m1']]);
  expect(taskOf(world)?.failed).toBeUndefined();
});

test('another machine is tried although the agents are slower than the leader', () => {
  const world = clusterWith({ 'a.service': '' }, ['m2', 'm3', 'm4']);
  world.hurry = 3;
  world.badMachine = 'm2';
  world.cluster.drain('m1');
  expect(world.history('a.service')).toEqual(['m1', 'm1 m3', 'm3']);
});

test('a loaded service that its timer has started is waited for, one of a socket is not', () => {
  const cluster = new PlannedCluster().machine('m1');
  cluster.unit('job.service', '', 'loaded').unit('job.timer', 'MachineOf=job.service');
  cluster.unit('echo.service', '', 'loaded').unit('echo.socket', 'MachineOf=echo.service');
  cluster.settle();
  cluster.machine('m2').drain('m1');
  const world = new MovingCluster(cluster);
  for (let i = 0; i < 5; i += 1) world.lead();
  const staying = (): string[] => Object.keys(cluster.where()).sort();
  expect(staying()).toEqual(['job.service', 'job.timer']);
  // An agent of any version stops a unit that is only loaded.
  expect(cluster.assignments.get('job.timer')?.get('m1')?.desiredState).toBe('loaded');
  cluster.state('job.timer', 'm1', 'inactive');
  cluster.state('job.service', 'm1', 'inactive', { result: 'success' });
  for (let i = 0; i < 5; i += 1) world.lead();
  // That report may be older than the timer's last run.
  expect(staying()).toEqual(['job.service', 'job.timer']);
  cluster.state('job.service', 'm1', 'inactive', { result: 'success' });
  for (let i = 0; i < 5; i += 1) world.lead();
  expect(staying()).toEqual([]);
});

test('a unit that a user moves off a cordoned machine goes back if it does not run elsewhere', () => {
  const world = clusterWith({ 'a.service': 'OnPartition=stop' });
  const { cluster } = world;
  world.badMachine = 'm2';
  const revisions = [cluster.assignments.get('a.service')?.get('m1')?.modRevision ?? 0];
  const move = { units: ['a.service'], from: 'm1', to: 'm2', order: 'stop-first' as const };
  const asked = { asker: { type: 'user' as const, by: 'kim' }, failedOn: [], reason: 'asked' };
  cluster.cordon('m1');
  cluster.moves = { moves: [{ ...move, ...asked, revisions }], modRevision: 1 };
  expect(world.history('a.service')).toEqual(['m1', 'none', 'm1']);
  expect(cluster.moves).toBeNull();
});

test('an old copy on an absent machine does not hold up a drain', () => {
  const world = clusterWith({ 'a.service': '' }, ['m2']);
  const { cluster } = world;
  cluster.lose('m1');
  world.running.delete('m1');
  world.broken.add('a.service');
  world.finish();
  expect(cluster.where()['a.service']).toEqual(['m1:released', 'm2']);
  cluster.machine('m3').drain('m2');
  world.finish();
  expect(cluster.where()['a.service']).toContain('m3');
  expect(taskOf(world, 'm2')?.state).toBe('drained');
});

test('a drain waits for a machine whose musterd was stopped', () => {
  const world = clusterWith({ 'a.service': '' }, []);
  const { cluster } = world;
  cluster.machine('m2', {}, 5).drain('m1');
  world.finish();
  expect(taskOf(world)?.state).toBe('draining');
  cluster.machine('m2');
  world.finish();
  expect([taskOf(world)?.state, cluster.where()]).toEqual(['drained', { 'a.service': ['m2'] }]);
});

test('a rebalance with several moves at once heeds MaxUnavailable=', () => {
  const names = ['w@1.service', 'w@2.service', 'w@3.service', 'w@4.service'];
  const world = clusterWith(Object.fromEntries(names.map((name) => [name, 'OnPartition=stop'])));
  world.begin({ atOnce: 3 });
  let most = 0;
  world.finish(() => {
    most = Math.max(most, names.filter((name) => world.copies(name).length === 0).length);
  });
  expect(most).toBe(1);
  expect(Object.values(world.cluster.where()).flat().sort()).toEqual(['m1', 'm1', 'm2', 'm2']);
});

test.each([
  [{}, 'draining'],
  [{ isForced: true as const }, 'drained'],
])('during a build, a drain with %j is %s, and it is drained afterwards', (options, state) => {
  const cluster = new PlannedCluster().machine('m1').machine('m2');
  const report = (builds?: string[]): void => {
    const machine = cluster.machines.get('m1');
    const system = { rebootNeed: 'no' as const, ...(builds && { builds }) };
    if (machine) cluster.machines.set('m1', { ...machine, system });
  };
  const world = new MovingCluster(cluster.drain('m1', options));
  report(['shop']);
  world.finish();
  expect(taskOf(world)?.state).toBe(state);
  report();
  world.finish();
  expect(taskOf(world)?.state).toBe('drained');
});
