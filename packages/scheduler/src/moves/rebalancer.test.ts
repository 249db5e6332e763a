import type { Rebalance } from '@muster/core/model/move';
import { buildModel } from '../planner/incremental-model.ts';
import { planRebalance } from './rebalance.ts';
import { PlannedCluster } from '../testing/planned-cluster.ts';
import { MovingCluster } from '../testing/moving-cluster.ts';

/** Units are up on the first machine when a second one joins. */
function withNewMachine(
  units: Readonly<Record<string, string>>,
  desired: 'launched' | 'loaded' = 'launched',
) {
  const cluster = new PlannedCluster().machine('m1');
  for (const [name, fleet] of Object.entries(units)) cluster.unit(name, fleet, desired);
  cluster.settle();
  const world = new MovingCluster(cluster.machine('m2'));
  world.act('m1');
  return world;
}

const four = { 'a.service': '', 'b.service': '', 'c.service': '', 'd.service': '' };

function remainingMoves(world: MovingCluster): number {
  return planRebalance(buildModel(world.cluster.snapshot(), new Map())).moves.length;
}

test('no unit is moved without a request', () => {
  const world = withNewMachine(four);
  world.finish();
  expect(world.cluster.where()['a.service']).toEqual(['m1']);
  expect(remainingMoves(world)).toBe(2);
});

test('units are moved one after the other, and each runs on until it is up elsewhere', () => {
  const world = withNewMachine(four).begin();
  const most: number[] = [];
  world.finish(() => most.push([...world.running.values()].reduce((n, { size }) => n + size, 0)));
  expect(Math.max(...most)).toBe(5);
  expect(Math.min(...most)).toBe(4);
  expect(world.cluster.rebalance).toBeNull();
  expect(world.cluster.where()).toEqual({
    'a.service': ['m2'],
    'b.service': ['m2'],
    'c.service': ['m1'],
    'd.service': ['m1'],
  });
  const { reason } = world.cluster.assignments.get('a.service')?.get('m2') ?? {};
  expect(reason).toBe('rebalance: 4 units there, 1 unit here');
  expect(remainingMoves(world)).toBe(0);
});

test('no move is planned that MaxUnavailable= does not allow', () => {
  const fleet = 'OnPartition=stop\nMaxUnavailable=0';
  const held = Object.fromEntries(Object.keys(four).map((name) => [name, fleet]));
  expect(remainingMoves(withNewMachine(held))).toBe(0);
});

test('the old copy ends when the new one has been up for a while', () => {
  expect(withNewMachine(four).begin().history('a.service')).toEqual(['m1', 'm1 m2', 'm2']);
  const world = withNewMachine(four).begin();
  for (let i = 0; i < 5; i += 1) {
    world.lead();
    world.act('m1');
    world.act('m2');
  }
  expect({ up: world.copies('a.service'), again: world.wakeAt }).toEqual({
    up: ['m1', 'm2'],
    again: 2000,
  });
});

test.each([
  ['OnPartition=stop', 'a.service'],
  ['', 'a.timer'],
  ['', 'a.socket'],
])('a unit that must not run twice is stopped first: %s %s', (fleet, name) => {
  const world = withNewMachine({ [name]: fleet, 'b.timer': '' }).begin();
  expect(world.history(name)).toEqual(['m1', 'none', 'm2']);
  expect(world.cluster.assignments.get(name)?.get('m2')?.reason).toMatch(/^rebalance: /);
  expect(world.cluster.rebalance).toBeNull();
});

test('the old copies of a group end together, when all new ones are up', () => {
  const world = withNewMachine({
    'a.service': '',
    'b.service': 'MachineOf=a.service',
    'c.service': 'MachineID=m1',
    'd.service': 'MachineID=m1',
  }).begin();
  for (let i = 0; i < 3; i += 1) world.lead();
  world.act('m2');
  world.cluster.state('b.service', 'm2', 'activating');
  world.cluster.now += 60_000;
  for (let i = 0; i < 3; i += 1) world.lead();
  expect(world.cluster.where()).toMatchObject({
    'a.service': ['m1:released', 'm2'],
    'b.service': ['m1:released', 'm2'],
  });
  world.finish();
  expect(world.cluster.where()).toMatchObject({ 'a.service': ['m2'], 'b.service': ['m2'] });
});

test('a group with a unit that is stopped first is stopped first', () => {
  const world = withNewMachine({
    'a.timer': '',
    'b.service': 'MachineOf=a.timer',
    'c.service': 'MachineID=m1',
    'd.service': 'MachineID=m1',
  }).begin();
  expect(world.history('b.service')).toEqual(['m1', 'none', 'm2']);
  expect(world.copies('a.timer')).toEqual(['m2']);
});

test('other changes are written first', () => {
  const world = withNewMachine(four).begin();
  world.cluster.unit('e.service');
  world.lead();
  expect(world.cluster.where()['e.service']).toEqual(['m2']);
  expect(world.cluster.rebalance?.moves).toEqual([]);
  world.lead();
  expect(world.cluster.rebalance?.moves).toHaveLength(1);
});

test('the limits of moves and of simultaneous moves are kept', () => {
  const limited = withNewMachine(four).begin({ limit: 1 });
  limited.finish();
  expect(limited.cluster.rebalance).toBeNull();
  expect(remainingMoves(limited)).toBe(1);
  const world = withNewMachine(four).begin({ atOnce: 2 });
  const most: number[] = [];
  world.finish(() => most.push(world.cluster.rebalance?.moves.length ?? 0));
  expect(Math.max(...most)).toBe(2);
  expect(remainingMoves(world)).toBe(0);
});

test('another leader can continue at any moment', () => {
  for (let changesAt = 0; changesAt < 12; changesAt += 1) {
    const world = withNewMachine(four).begin();
    for (let i = 0; i < changesAt; i += 1) {
      world.lead();
      if (i % 2 === 1) world.act('m2');
      if (i % 3 === 2) world.act('m1');
    }
    world.changeLeader();
    const running: number[] = [];
    world.finish(() => running.push(world.copies('a.service').length));
    expect({
      changesAt,
      remainingMoves: remainingMoves(world),
      is: world.cluster.rebalance,
    }).toEqual({
      changesAt,
      remainingMoves: 0,
      is: null,
    });
    expect(Math.min(...running)).toBe(1);
  }
});

test('a unit that fails on its new machine goes back, and the rebalance ends', () => {
  const world = withNewMachine(four).begin();
  world.broken.add('a.service');
  expect(world.history('a.service')).toEqual(['m1']);
  expect(world.cluster.where()['a.service']).toEqual(['m1']);
  expect(world.cluster.rebalance).toMatchObject({
    moved: 0,
    moves: [],
    end: { type: 'failed', reason: 'a.service failed on m2' },
  });
  world.finish();
  expect(world.cluster.where()['b.service']).toEqual(['m1']);
});

test('a service that ends with status 0 on its new machine goes back, too', () => {
  const world = withNewMachine(four).begin();
  world.ending.add('a.service');
  expect(world.history('a.service')).toEqual(['m1']);
  expect(world.cluster.where()['a.service']).toEqual(['m1']);
  expect(world.cluster.rebalance).toMatchObject({
    moved: 0,
    moves: [],
    end: { type: 'failed', reason: 'a.service ended on m2' },
  });
});

test('if one unit of a group fails, the whole group goes back', () => {
  const world = withNewMachine({
    'a.service': '',
    'b.service': 'MachineOf=a.service',
    'c.service': 'MachineID=m1',
    'd.service': 'MachineID=m1',
  }).begin();
  world.broken.add('b.service');
  expect(world.history('a.service')).toEqual(['m1', 'm1 m2', 'm1']);
  expect(world.cluster.where()).toMatchObject({ 'a.service': ['m1'], 'b.service': ['m1'] });
  expect(world.cluster.rebalance?.end?.reason).toBe('b.service failed on m2');
});

test('a unit that was up only for a moment has failed', () => {
  const world = withNewMachine(four).begin();
  for (let i = 0; i < 4; i += 1) {
    world.lead();
    world.act('m2');
  }
  world.cluster.now += 1_500;
  world.lead();
  world.cluster.state('a.service', 'm2', 'failed');
  world.running.get('m2')?.clear();
  world.broken.add('a.service');
  world.finish();
  expect(world.copies('a.service')).toEqual(['m1']);
  expect(world.cluster.rebalance?.end?.type).toBe('failed');
});

test('a service that ends with status 0 after a moment goes back as well', () => {
  const world = withNewMachine(four).begin();
  for (let i = 0; i < 4; i += 1) {
    world.lead();
    world.act('m2');
  }
  expect(world.copies('a.service')).toEqual(['m1', 'm2']);
  world.cluster.now += 1_500;
  world.lead();
  world.cluster.state('a.service', 'm2', 'inactive', { result: 'success' });
  world.running.get('m2')?.clear();
  world.ending.add('a.service');
  world.finish();
  expect(world.copies('a.service')).toEqual(['m1']);
  expect(world.cluster.rebalance?.end).toEqual({
    type: 'failed',
    reason: 'a.service ended on m2',
  });
});

test('a unit that was stopped first and fails stays where it is, and the rebalance ends', () => {
  const world = withNewMachine({
    'a.timer': '',
    'b.timer': '',
    'c.timer': '',
    'd.timer': '',
  }).begin();
  world.broken.add('a.timer');
  world.finish();
  expect(world.cluster.where()).toMatchObject({ 'a.timer': ['m2'], 'b.timer': ['m1'] });
  expect(world.cluster.rebalance?.end?.reason).toBe('a.timer failed on m2');
});

test('after a request to stop, the current move is completed and no other begins', () => {
  const world = withNewMachine(four).begin();
  for (let i = 0; i < 3; i += 1) world.lead();
  const { rebalance } = world.cluster;
  expect(rebalance?.moves).toHaveLength(1);
  world.begin({ ...rebalance, end: { type: 'stopped', reason: 'by kim' } } as Rebalance);
  world.finish();
  expect(world.cluster.where()).toMatchObject({ 'a.service': ['m2'], 'b.service': ['m1'] });
  expect(world.cluster.rebalance).toBeNull();
});

test('no move begins while a machine is absent', () => {
  const world = withNewMachine(four);
  world.cluster.machine('m3').unit('x.service', 'MachineID=m3').settle();
  world.cluster.lose('m3');
  world.begin().finish();
  expect(world.cluster.where()['a.service']).toEqual(['m1']);
  expect(world.cluster.rebalance).toMatchObject({ moved: 0, moves: [] });
  world.cluster.machine('m3');
  world.finish();
  expect(remainingMoves(world)).toBe(0);
});

test('a move is dropped if its unit was changed before it began', () => {
  const world = withNewMachine(four).begin();
  world.lead();
  expect(world.cluster.rebalance?.moves.map(({ units }) => units)).toEqual([['a.service']]);
  world.cluster.unit('a.service', 'MachineID=m1').settle();
  world.finish();
  expect(world.cluster.where()['a.service']).toEqual(['m1']);
  expect(world.cluster.rebalance).toBeNull();
});

test('a unit that is destroyed or stopped during its move does not block the rebalance', () => {
  for (const change of ['destroyed', 'inactive']) {
    const world = withNewMachine(four).begin();
    for (let i = 0; i < 3; i += 1) world.lead();
    const unit = world.cluster.units.get('a.service');
    if (change === 'destroyed' || unit === undefined) world.cluster.units.delete('a.service');
    else world.cluster.units.set('a.service', { ...unit, desiredState: 'inactive' });
    world.finish();
    expect({
      change,
      is: world.cluster.where()['a.service'],
      remainingMoves: remainingMoves(world),
    }).toEqual({
      change,
      is: undefined,
      remainingMoves: 0,
    });
    expect(world.cluster.rebalance).toBeNull();
  }
});

test('a unit stays where it is if its new machine fails', () => {
  const world = withNewMachine(four).begin();
  for (let i = 0; i < 3; i += 1) world.lead();
  world.cluster.lose('m2');
  world.running.delete('m2');
  expect(world.history('a.service')).toEqual(['m1']);
  expect(world.cluster.where()['a.service']).toEqual(['m1']);
});

test('loaded units are moved at once', () => {
  const world = withNewMachine(four, 'loaded').begin();
  world.finish();
  expect(world.cluster.where()).toEqual({
    'a.service': ['m2'],
    'b.service': ['m2'],
    'c.service': ['m1'],
    'd.service': ['m1'],
  });
});

describe('with rebalance=auto', () => {
  const auto = (world: MovingCluster): MovingCluster => {
    const modRevision = world.cluster.revision++;
    world.cluster.policy = {
      placement: 'spread',
      rebalance: 'auto',
      origin: { by: 'kim' },
      modRevision,
    };
    return world;
  };

  test('a rebalance begins once, when a machine has been present for a minute', () => {
    const world = auto(withNewMachine(four));
    world.lead();
    expect({ is: world.cluster.rebalance, again: world.wakeAt }).toEqual({
      is: null,
      again: 60_000,
    });
    world.cluster.now = 59_999;
    expect(world.lead()).toBe(false);
    world.cluster.now = 60_000;
    world.lead();
    expect(world.cluster.rebalance).toMatchObject({
      origin: { by: 'rebalance=auto', at: 7 },
      limit: null,
      atOnce: 1,
      moves: [{ units: ['a.service'] }],
    });
    world.finish();
    expect({ remainingMoves: remainingMoves(world), again: world.wakeAt }).toEqual({
      remainingMoves: 0,
      again: null,
    });
  });

  test.each([
    ['all machines have units', '', 3],
    ['a machine has only a global unit', 'Global=true', 0],
  ])('a new leader rebalances only for an empty machine: %s', (_, fleet, remaining) => {
    const world = withNewMachine({ ...four, 'e.service': '', 'f.service': '', 'g.service': '' });
    world.cluster.unit('z.service', fleet, 'launched');
    world.finish();
    auto(world).changeLeader();
    world.finish();
    expect(remainingMoves(world)).toBe(remaining);
  });

  test('a new leader does not rebalance for an empty machine that no unit can use', () => {
    const world = withNewMachine({ ...four, 'e.service': '', 'f.service': '' });
    world.cluster.unit('z.service', '', 'launched');
    world.finish();
    // Only a global unit runs on m3, and the others cannot run beside it.
    world.cluster.machine('m3', { role: 'proxy' });
    world.cluster.unit(
      'proxy.service',
      'Global=true\nMachineMetadata=role=proxy\nConflicts=?.service',
      'launched',
    );
    world.finish();
    const before = world.cluster.where();
    expect(remainingMoves(world)).toBeGreaterThan(0);

    auto(world).changeLeader();
    world.finish();
    expect(world.cluster.where()).toEqual(before);
  });

  test('the minute starts again for a machine that was absent meanwhile', () => {
    const world = auto(withNewMachine(four));
    world.lead();
    world.cluster.lose('m2');
    world.cluster.now = 50_000;
    world.lead();
    world.cluster.machine('m2');
    world.lead();
    world.cluster.now = 70_000;
    world.lead();
    expect(world.cluster.rebalance).toBeNull();
    world.cluster.now = 110_000;
    world.lead();
    expect(world.cluster.rebalance).not.toBeNull();
  });

  test('a rebalance that failed does not begin again', () => {
    const world = auto(withNewMachine(four));
    world.broken.add('a.service');
    world.finish();
    const failed = world.cluster.rebalance;
    expect(failed?.end?.type).toBe('failed');
    world.cluster.machine('m3');
    world.cluster.now += 600_000;
    world.finish();
    expect(world.cluster.rebalance).toBe(failed);
  });
});
