import { createExplainer } from './explain/explainer.ts';
import { MovingCluster } from './testing/moving-cluster.ts';
import { PlannedCluster, textOf } from './testing/planned-cluster.ts';

const db = 'db.service';

/** The unit runs on m1, and two empty machines have joined since. */
function start(fleet = 'Sticky=yes'): MovingCluster {
  const world = new MovingCluster(
    new PlannedCluster().machine('m1', { disk: 'ssd' }).unit(db, fleet),
  );
  world.finish();
  world.cluster.machine('m2', { disk: 'ssd' }).machine('m3', { disk: 'hdd' });
  return world;
}

/** Lets the cluster come to rest. @returns all machines that the unit was assigned to meanwhile */
function visited(world: MovingCluster): string[] {
  const machines = new Set<string>();
  world.finish(() => {
    for (const machine of world.cluster.assignments.get(db)?.keys() ?? []) machines.add(machine);
  });
  return [...machines].sort();
}

function move({ cluster }: MovingCluster, name: string, to: string): void {
  const found = createExplainer().move(cluster.snapshot(), name, to);
  if (typeof found === 'string') throw new Error(found);
  const requester = { type: 'user' as const, by: 'kim' };
  cluster.moves = {
    moves: [{ ...found, reason: 'moved', asker: requester, failedOn: [] }],
    modRevision: cluster.revision++,
  };
}

function pinOf({ cluster }: MovingCluster): string | undefined {
  return cluster.pins.get(db)?.machine;
}

test('the pin is written with the first assignment, and later changes compare it', () => {
  const cluster = new PlannedCluster().machine('m1').unit(db, 'Sticky=yes');
  expect(cluster.applyPlan().changes).toMatchObject([
    { assign: [{ machine: 'm1' }], pinRevision: 0, pin: { machine: 'm1', hostname: 'm1' } },
  ]);
  const [change] = cluster.request(db, { restarts: 1 }).plan().changes;
  expect(change?.pinRevision).toBe(cluster.pins.get(db)?.modRevision);
  expect(change).not.toHaveProperty('pin');
});

const otherDisk = 'Sticky=yes\nMachineMetadata=disk=hdd';

test.each<[string, (cluster: PlannedCluster) => unknown]>([
  ['a power cut', (c) => c.lose('m1')],
  ['a shutdown', (c) => c.shutDown('m1')],
  ['an accepted loss', (c) => c.lose('m1').accept('m1')],
  ['a drain', (c) => c.drain('m1')],
  ['a forced drain', (c) => c.drain('m1', { isForced: true })],
  ['a machine that runs no units any more', (c) => c.retire('m1')],
  ['other metadata', (c) => c.unit(db, otherDisk)],
  ['a rolling change to other metadata', (c) => c.roll(db, textOf(otherDisk))],
  ['another MachineID=', (c) => c.unit(db, 'Sticky=yes\nMachineID=m2')],
  [
    'a peer elsewhere',
    (c) => c.unit('a.service', 'MachineID=m2').unit(db, 'Sticky=yes\nMachineOf=a.service'),
  ],
  [
    'Replaces=',
    (c) =>
      c.machine('m1', { rack: '1' }).unit('new.service', `Replaces=${db}\nMachineMetadata=rack=1`),
  ],
])('it goes nowhere else after %s', (_, disturb) => {
  const world = start();
  disturb(world.cluster);
  expect(visited(world).filter((machine) => machine !== 'm1')).toEqual([]);
  expect(pinOf(world)).toBe('m1');
});

test('a rebalance leaves it', () => {
  const world = start('Sticky=yes');
  world.cluster.unit('a.service', 'MachineID=m1').unit('b.service', 'MachineID=m1');
  world.finish();
  expect(world.begin().history(db)).toEqual(['m1']);
});

test('a drain ends although it and its follower stay', () => {
  const world = start();
  const { cluster } = world;
  cluster.unit('side.service', `MachineOf=${db}`);
  world.finish();
  cluster.drain('m1');
  expect(world.history('side.service')).toEqual(['m1']);
  expect(cluster.maintenance.get('m1')?.task?.state).toBe('drained');
});

test.each([
  ['', undefined],
  ['MaxUnavailable=0', 'MaxUnavailable=0 does not let it be down'],
])('it goes down with a reboot as "%s" allows', (option, refusal) => {
  const { cluster } = start(`Sticky=yes\n${option}`);
  const [departure] = createExplainer().drain(cluster.snapshot(), 'm1', false);
  expect([departure?.type, departure?.rebootRefusal]).toEqual(['stays', refusal]);
});

test('after destroy it waits for its machine, says so, and comes back to it', () => {
  const world = start();
  const { cluster } = world;
  cluster.units.delete(db);
  world.finish();
  cluster.lose('m1').unit(db, 'Sticky=yes');
  expect(visited(world)).toEqual([]);
  expect(createExplainer().explain(cluster.snapshot(), db)?.reason).toBe(
    'its data are on m1, which is down',
  );
  cluster.machine('m1');
  expect(visited(world)).toEqual(['m1']);
});

test('it waits if its pin cannot be read', () => {
  const world = start();
  world.cluster.pins.delete(db);
  world.cluster.corrupt.push({ key: `/muster/home/${db}`, problem: 'not JSON' });
  expect(world.cluster.lose('m1').plan().changes).toEqual([]);
});

test.each<[string, (cluster: PlannedCluster) => unknown]>([
  ['runs', (c) => c.unit(db, 'Sticky=yes')],
  ['has its turn', (c) => c.roll(db, textOf('Sticky=yes'))],
  ['is on an absent machine', (c) => c.lose('m1').unit(db, 'Sticky=yes')],
  ['waits for its turn on an absent machine', (c) => c.lose('m1').roll(db, textOf('Sticky=yes'))],
  ['has to leave', (c) => c.unit(db, otherDisk)],
])('a unit that gains the option while it %s is pinned where it was', (_, change) => {
  const world = start('');
  change(world.cluster);
  world.finish();
  expect(pinOf(world)).toBe('m1');
});

test('a unit that loses the option loses its pin', () => {
  const world = start();
  world.cluster.unit(db, 'Sticky=no');
  expect(world.history(db)).toEqual(['m1']);
  expect(pinOf(world)).toBeUndefined();
});

test.each([true, false])(
  'it begins elsewhere after forget (the leader acts in between: %s)',
  (acts) => {
    const world = start('Sticky=yes\nOnPartition=stop');
    world.cluster.lose('m1').accept('m1', true);
    expect(acts ? visited(world) : []).not.toContain('m2');
    world.cluster.pins.delete(db);
    world.finish();
    expect([world.cluster.where(), pinOf(world)]).toEqual([{ [db]: ['m2'] }, 'm2']);
  },
);

test('a user moves it, stop first and with its follower, but not by naming the follower', () => {
  const world = start();
  world.cluster.unit('side.service', `MachineOf=${db}`);
  world.finish();
  expect(() => move(world, 'side.service', 'm3')).toThrow('db.service is stateful');
  move(world, db, 'm3');
  expect(world.history(db)).toEqual(['m1', 'none', 'm3']);
  expect([pinOf(world), world.copies('side.service')]).toEqual(['m3', ['m3']]);
});

test('it returns to its data if it fails where a user has moved it', () => {
  const world = start();
  world.badMachine = 'm3';
  move(world, db, 'm3');
  expect(world.history(db)).toEqual(['m1', 'none', 'm1']);
  expect(pinOf(world)).toBe('m1');
});

test('it returns to its data if the target of its move vanishes', () => {
  const world = start();
  move(world, db, 'm3');
  world.lead();
  world.cluster.lose('m3');
  expect(visited(world)).toEqual(['m1']);
});

test.each([true, false])(
  'it follows a pin that a user has set (the old machine is back: %s)',
  (isBack) => {
    const world = start();
    const { cluster } = world;
    cluster.lose('m1').pins.set(db, { unit: db, machine: 'm3', modRevision: cluster.revision++ });
    cluster.applyPlan(false);
    if (isBack) cluster.machine('m1');
    world.finish();
    expect([cluster.where(), pinOf(world)]).toEqual([{ [db]: ['m3'] }, 'm3']);
  },
);

test('without a pin, the unit goes to the machine that has a note of its data', () => {
  const cluster = new PlannedCluster().machine('m1').machine('m2').unit(db, 'Sticky=yes');
  const notes = { homes: [{ unit: db, machine: 'm2', revision: 900 }], credentials: [], runs: [] };
  for (const [id, machine] of cluster.machines)
    if (id === 'm2') cluster.machines.set(id, { ...machine, notes });
  expect(cluster.plan().changes).toMatchObject([
    { assign: [{ machine: 'm2', reason: 'its data are there' }], pin: { machine: 'm2' } },
  ]);
});

test('a note of data on an unknown machine is explained, and ignored if that is forgotten', () => {
  const cluster = new PlannedCluster().machine('m1').unit(db, 'Sticky=yes');
  const notes = { homes: [{ unit: db, machine: 'm2', revision: 900 }], credentials: [], runs: [] };
  for (const [id, machine] of cluster.machines) cluster.machines.set(id, { ...machine, notes });
  const explained = JSON.stringify(createExplainer().explain(cluster.snapshot(), db));
  expect(explained).toContain('only m1 remembers these data');
  expect(explained).not.toContain('machine forget');
  const loss = { machine: 'm2', isForgotten: true, origin: { by: 'kim' }, modRevision: 1 };
  cluster.losses.set('m2', loss);
  expect(cluster.plan().changes).toMatchObject([{ assign: [{ machine: 'm1' }] }]);
});
