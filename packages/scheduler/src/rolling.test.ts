import { MovingCluster } from './testing/moving-cluster.ts';
import { PlannedCluster, textOf } from './testing/planned-cluster.ts';

const names = ['web@1.service', 'web@2.service', 'web@3.service', 'web@4.service'];

function clusterWith(fleet: string, machines = ['m1', 'm2', 'm3']): MovingCluster {
  const cluster = new PlannedCluster();
  for (const id of machines) cluster.machine(id);
  for (const name of names) cluster.unit(name, fleet);
  cluster.settle();
  const world = new MovingCluster(cluster);
  for (const id of machines) world.act(id);
  return world;
}

/** Runs until nothing changes. @returns the largest number of units that were down at once */
function mostDown(world: MovingCluster, units: readonly string[] = names): number {
  let most = 0;
  world.finish(() => {
    most = Math.max(most, units.filter((name) => world.copies(name).length === 0).length);
  });
  return most;
}

/** The units that have the text in the file of their assignment. */
function unitsWith({ cluster }: MovingCluster, word: string): string[] {
  const found = [...cluster.assignments].filter(([, byMachine]) =>
    [...byMachine.values()].every(({ hash }) => cluster.files.get(hash)?.includes(word)),
  );
  return found.map(([name]) => name).sort();
}

const next = (fleet: string): string => `${textOf(fleet)}[Service]\nEnvironment=new=yes\n`;

test.each([
  ['', 1],
  ['MaxUnavailable=2', 2],
  ['MaxUnavailable=75%', 3],
  ['MaxUnavailable=0', 0],
])('new content reaches the instances of a template in turn: "%s"', (fleet, most) => {
  const world = clusterWith(fleet);
  for (const name of names) world.cluster.roll(name, next(fleet));
  expect(mostDown(world)).toBe(most);
  expect(unitsWith(world, 'new=yes')).toEqual(names);
  expect(world.cluster.moves).toBeNull();
  expect(world.lead()).toBe(false);
});

test('a rolling restart restarts each instance once, where it is', () => {
  const world = clusterWith('');
  const before = world.cluster.where();
  for (const name of names) world.cluster.roll(name);
  expect(mostDown(world)).toBe(1);
  expect(world.cluster.where()).toEqual(before);
  const restarts = names.map((name) => [...(world.cluster.assignments.get(name)?.values() ?? [])]);
  expect(restarts.flat().map((each) => each.restarts)).toEqual([1, 1, 1, 1]);
});

test.each(['', 'MaxUnavailable=0'])(
  'when an instance fails with the new content, the others keep the old one: "%s"',
  (fleet) => {
    const world = clusterWith(fleet, ['m1', 'm2', 'm3', 'm4']);
    world.badWord = 'new=yes';
    for (const name of names) world.cluster.roll(name, next(fleet));
    expect(mostDown(world)).toBe(fleet === '' ? 1 : 0);
    expect(unitsWith(world, 'new=yes')).toEqual(fleet === '' ? ['web@1.service'] : []);
    expect(world.lead()).toBe(false);
    // Better content goes on where the other stopped.
    for (const name of names)
      world.cluster.roll(name, textOf(`${fleet}\nAvoidUnits=x.service`), 'b');
    expect(mostDown(world)).toBeLessThanOrEqual(1);
    expect(unitsWith(world, 'AvoidUnits')).toEqual(names);
  },
);

test('an instance that loses its machine before its turn comes up with the old content', () => {
  const world = clusterWith('');
  const { cluster } = world;
  world.badWord = 'new=yes';
  for (const name of names) cluster.roll(name, next(''));
  world.finish();
  const [machine = ''] = cluster.where()['web@2.service'] ?? [];
  cluster.lose(machine);
  world.running.delete(machine);
  world.finish();
  expect(cluster.where()['web@2.service']).not.toContain(machine);
  expect(world.copies('web@2.service')).toHaveLength(1);
  expect(unitsWith(world, 'new=yes')).toEqual(['web@1.service']);
});

test('new demands of a unit count when its turn has come', () => {
  const world = clusterWith('');
  world.cluster.machine('m4', { disk: 'ssd' });
  for (const name of names) world.cluster.roll(name, textOf('MachineMetadata=disk=ssd'));
  expect(mostDown(world)).toBe(0);
  expect(Object.values(world.cluster.where())).toEqual(names.map(() => ['m4']));
});

test('a global unit changes machine by machine', () => {
  const cluster = new PlannedCluster();
  const machines = ['m1', 'm2', 'm3', 'm4'];
  for (const id of machines) cluster.machine(id);
  cluster.unit('all.service', 'Global=true').settle();
  const world = new MovingCluster(cluster);
  for (const id of machines) world.act(id);
  cluster.roll('all.service', next('Global=true'));
  const least = (): number => {
    let found = machines.length;
    world.finish(() => (found = Math.min(found, world.copies('all.service').length)));
    return found;
  };
  expect(least()).toBe(3);
  expect(unitsWith(world, 'new=yes')).toEqual(['all.service']);
  world.badWord = 'Avoid';
  cluster.roll('all.service', textOf('Global=true\nAvoidUnits=x.service'));
  expect(least()).toBe(3);
  const files = [...(cluster.assignments.get('all.service')?.values() ?? [])].map(({ hash }) => {
    return cluster.files.get(hash)?.includes('Avoid');
  });
  expect(files).toEqual([true, false, false, false]);
});

test('a rolling update goes on with another leader after each of its writes', () => {
  for (const fleet of ['', 'MaxUnavailable=0']) {
    for (let change = 0; change < 20; change += 1) {
      const world = clusterWith(fleet);
      for (const name of names) world.cluster.roll(name, next(fleet));
      for (let i = 0; i < change; i += 1) {
        world.lead();
        for (const id of ['m1', 'm2', 'm3']) world.act(id);
      }
      world.changeLeader();
      expect([fleet, change, mostDown(world)]).toEqual([fleet, change, fleet === '' ? 1 : 0]);
      expect(unitsWith(world, 'new=yes')).toEqual(names);
    }
  }
});

test('a drain and a rolling update share one budget', () => {
  const world = clusterWith('OnPartition=stop');
  for (const name of names) world.cluster.roll(name, next('OnPartition=stop'));
  world.cluster.drain('m1');
  expect(mostDown(world)).toBe(1);
  expect(unitsWith(world, 'new=yes')).toEqual(names);
  expect(Object.values(world.cluster.where()).flat()).not.toContain('m1');
});

test('a unit that no machine takes gets its new content at once', () => {
  const cluster = new PlannedCluster().machine('m1');
  cluster.unit('a.service', 'MachineMetadata=disk=ssd').settle();
  const world = new MovingCluster(cluster);
  cluster.roll('a.service', textOf(''));
  world.finish();
  expect(world.copies('a.service')).toEqual(['m1']);
});

test('a unit that has lost its machine gets its turn, and keeps its content until then', () => {
  const world = clusterWith('MachineMetadata=disk=ssd', ['m1']);
  const { cluster } = world;
  expect(cluster.where()).toEqual({});
  cluster.machine('m1', { disk: 'ssd' });
  world.finish();
  world.badWord = 'new=yes';
  for (const name of names) cluster.roll(name, next(''));
  world.finish();
  for (const name of names) cluster.roll(name, textOf('AvoidUnits=x.service'), 'b');
  cluster.lose('m1').accept('m1', true);
  world.running.delete('m1');
  world.finish();
  expect(cluster.where()).toEqual({});
  world.badWord = null;
  cluster.machine('m2');
  world.finish();
  expect(unitsWith(world, 'AvoidUnits')).toEqual(names);
});

test('a failed change of units that move together is not repeated', () => {
  const cluster = new PlannedCluster().machine('m1').machine('m2').machine('m3').machine('m4');
  cluster.unit('b.service', 'MaxUnavailable=0').unit('a.service', 'MachineOf=b.service').settle();
  const world = new MovingCluster(cluster);
  for (const id of cluster.machines.keys()) world.act(id);
  world.badWord = 'new=yes';
  world.hurry = 2;
  cluster.roll('b.service', next('MaxUnavailable=0'));
  expect(mostDown(world, ['a.service', 'b.service'])).toBe(0);
  expect(cluster.moves?.moves).toMatchObject([{ isOver: true, units: ['a.service', 'b.service'] }]);
  cluster.roll('b.service', textOf('MaxUnavailable=0\nAvoidUnits=x.service'), 'b');
  expect(mostDown(world, ['a.service', 'b.service'])).toBe(0);
  expect(unitsWith(world, 'AvoidUnits')).toEqual(['b.service']);
  expect(cluster.moves).toBeNull();
});

test('a global oneshot that has finished runs again on one machine first', () => {
  const cluster = new PlannedCluster().machine('m1').machine('m2').machine('m3');
  const file = (program: string): string =>
    `[Service]\nType=oneshot\nExecStart=${program}\n[X-Fleet]\nGlobal=true\n`;
  cluster.file('setup.service', file('/bin/old')).settle();
  for (const id of cluster.machines.keys()) {
    cluster.state('setup.service', id, 'inactive', { result: 'success' });
  }
  cluster.roll('setup.service', file('/bin/new'));
  const { changes } = cluster.applyPlan();
  expect(changes.flatMap(({ assign }) => assign.map(({ machine }) => machine))).toEqual(['m1']);
});

test('what has failed for another reason long ago does not stop a change', () => {
  const world = clusterWith('MaxUnavailable=2');
  for (const name of names) world.cluster.roll(name);
  world.finish();
  world.broken.add('web@1.service');
  for (const running of world.running.values()) running.delete('web@1.service');
  world.finish();
  world.cluster.roll('web@2.service', undefined, 'b');
  world.finish();
  const [copy] = world.cluster.assignments.get('web@2.service')?.values() ?? [];
  expect(copy?.restarts).toBe(2);
});

test.each(['', 'OnPartition=stop'])(
  'a unit goes to the machine that its new file demands, although the old one excludes it: "%s"',
  (fleet) => {
    const cluster = new PlannedCluster().machine('m1', { disk: 'hdd' });
    cluster.unit('a.service', `${fleet}\nMachineMetadata=disk=hdd`).settle();
    cluster.machine('m2', { disk: 'ssd' });
    const world = new MovingCluster(cluster);
    world.act('m1');
    cluster.roll('a.service', textOf(`${fleet}\nMachineMetadata=disk=ssd`));
    expect(mostDown(world, ['a.service'])).toBe(fleet === '' ? 0 : 1);
    expect(cluster.where()).toEqual({ 'a.service': ['m2'] });
  },
);

test('a unit that fails where only its new file may be goes on where it was', () => {
  const cluster = new PlannedCluster().machine('m1', { disk: 'hdd' });
  cluster.unit('a.service', 'MachineMetadata=disk=hdd').settle();
  cluster.machine('m2', { disk: 'ssd' });
  const world = new MovingCluster(cluster);
  world.act('m1');
  world.badMachine = 'm2';
  cluster.roll('a.service', textOf('MachineMetadata=disk=ssd'));
  expect(mostDown(world, ['a.service'])).toBe(0);
  expect(cluster.where()).toEqual({ 'a.service': ['m1'] });
  expect(cluster.moves?.moves).toMatchObject([{ isOver: true }]);
});

test('with MaxUnavailable=0 the next instance waits until the one before is available', () => {
  const world = clusterWith('MaxUnavailable=0\nMinReadySec=20');
  for (const name of names) world.cluster.roll(name, next('MaxUnavailable=0\nMinReadySec=20'));
  const counts: number[] = [];
  world.finish(() => {
    const copies = names.map((name) => world.copies(name).length);
    counts.push(copies.filter((count) => count === 2).length);
  });
  expect(Math.max(...counts)).toBe(1);
  expect(unitsWith(world, 'new=yes')).toEqual(names);
});

test('a oneshot at work is not restarted', () => {
  const cluster = new PlannedCluster().machine('m1');
  const file = (program: string): string => `[Service]\nType=oneshot\nExecStart=${program}\n`;
  cluster.file('job.service', file('/bin/old')).settle();
  cluster.state('job.service', 'm1', 'activating', { subState: 'start' });
  cluster.roll('job.service', file('/bin/new'));
  expect(cluster.applyPlan().changes).toEqual([]);
  cluster.state('job.service', 'm1', 'inactive', { result: 'success' });
  expect(cluster.applyPlan().changes).toHaveLength(1);
});

test('a restart on one machine does not wait for a turn', () => {
  const world = clusterWith('MaxUnavailable=0');
  for (const name of names) world.cluster.roll(name);
  world.finish();
  const [machine = ''] = world.cluster.where()['web@1.service'] ?? [];
  const perMachine = { [machine]: { restarts: 1, starts: 0 } };
  world.cluster.request('web@1.service', { restarts: 1, perMachine });
  world.finish();
  const copy = world.cluster.assignments.get('web@1.service')?.get(machine);
  expect(copy?.restarts).toBe(2);
});

test('an absent machine does not keep a global unit on its old file', () => {
  const cluster = new PlannedCluster().machine('m1').machine('m2');
  cluster.unit('all.service', 'Global=true').settle();
  const world = new MovingCluster(cluster);
  for (const id of cluster.machines.keys()) world.act(id);
  cluster.lose('m2');
  world.running.delete('m2');
  cluster.roll('all.service', next('Global=true'));
  world.finish();
  cluster.machine('m3');
  world.finish();
  const copy = cluster.assignments.get('all.service')?.get('m3');
  expect(copy?.hash).toBe(cluster.units.get('all.service')?.hash);
});

test('an instance that a user restarts by name counts as down in the same plan', () => {
  const world = clusterWith('');
  for (const name of names.slice(1)) world.cluster.roll(name);
  world.cluster.request('web@1.service', { restarts: 1 });
  expect(mostDown(world)).toBe(1);
});

test('a failed change that is remembered does not hold up the change of other instances', () => {
  const world = clusterWith('OnPartition=stop');
  const { cluster } = world;
  const [first = '', ...others] = names;
  const unitRevision = cluster.units.get(first)?.modRevision ?? 0;
  const requester = { type: 'rolling', unitRevision } as const;
  const move = { units: [first], revisions: [0], from: 'm1', to: 'm2', reason: 'new content' };
  const failed = {
    ...move,
    order: 'stop-first',
    asker: requester,
    failedOn: ['m2'],
    isOver: true,
  } as const;
  cluster.moves = { moves: [failed], modRevision: cluster.revision++ };
  for (const name of others) cluster.roll(name, next('OnPartition=stop'));
  expect(mostDown(world)).toBe(1);
  expect(unitsWith(world, 'new=yes')).toEqual(others);
});
