import type { PlannedMove } from '@muster/core/model/move';
import { buildModel } from '../planner/incremental-model.ts';
import { findRebalanceMoves, planRebalance } from './rebalance.ts';
import { isAccepted, PlannedCluster } from '../testing/planned-cluster.ts';

const G = 2 ** 30;

function planOf(cluster: PlannedCluster): ReturnType<typeof planRebalance> {
  return planRebalance(buildModel(cluster.snapshot(), new Map()));
}

/** `units: from > to` */
function summaryOf({ units, from, to }: PlannedMove): string {
  return `${units.join(' ')}: ${from} > ${to}`;
}

function movesOf(cluster: PlannedCluster): string[] {
  return planOf(cluster).moves.map(summaryOf);
}

/** A cluster in which these units were placed while there were only these machines. */
function settled(
  machines: readonly string[],
  units: Readonly<Record<string, string>>,
): PlannedCluster {
  const cluster = new PlannedCluster();
  for (const id of machines) cluster.machine(id, { zone: `z${id.slice(1)}` });
  for (const [name, fleet] of Object.entries(units)) {
    if (!isAccepted(name, fleet)) throw new Error(`${name}: ${fleet}`);
    cluster.unit(name, fleet);
  }
  cluster.settle();
  return cluster;
}

function named(count: number, fleet = ''): Record<string, string> {
  return Object.fromEntries(Array.from({ length: count }, (_, i) => [`w@${i}.service`, fleet]));
}

test.each([
  ['a full disk', { diskProblem: 'it is full' }],
  ['a blocked tunnel', { tunnel: { revision: 1, isCutOff: true, unreachable: ['m1', 'm2'] } }],
] as const)('a machine with %s gets only units that no other machine can take', (_, fault) => {
  const cluster = settled(['m1', 'm2'], named(6)).machine('m3', { zone: 'z3' });
  const empty = cluster.machines.get('m3');
  if (empty !== undefined) cluster.machines.set('m3', { ...empty, ...fault });
  expect(movesOf(cluster)).toEqual([]);
  cluster.unit('any.service', '').unit('clean.service', 'MachineMetadata=zone=z3').settle();
  const isThere = (unit: string): boolean =>
    cluster.snapshot().assignments.get(unit)?.has('m3') === true;
  expect(['any.service', 'clean.service'].filter(isThere)).toEqual(['clean.service']);
});

test('units move to a new machine until it has as many as the others', () => {
  const cluster = settled(['m1', 'm2'], named(6)).machine('m3');
  expect(movesOf(cluster)).toEqual(['w@0.service: m1 > m3', 'w@1.service: m2 > m3']);
  expect(planOf(cluster).moves[0]).toMatchObject({
    order: 'successor-first',
    reason: 'rebalance: 3 units there, 1 unit here',
  });
});

test('a difference of one unit, or of a few among many, is not worth a move', () => {
  expect(movesOf(settled(['m1'], named(1)).machine('m2'))).toEqual([]);
  const many = settled(['m1', 'm2'], named(100));
  for (const name of ['w@0.service', 'w@2.service']) many.units.delete(name);
  many.settle();
  expect(movesOf(many)).toEqual([]);
});

test('a unit does not move to a machine on which it would be a larger load', () => {
  const cluster = new PlannedCluster().machine('m1').capacity('m1', { memoryBytes: 32 * G });
  for (const name of ['a.service', 'b.service', 'c.service']) {
    cluster.unit(name, 'MemoryReservation=2G');
  }
  cluster.settle();
  cluster.machine('m2').capacity('m2', { memoryBytes: 4 * G });
  expect(movesOf(cluster)).toEqual([]);
  cluster.capacity('m2', { memoryBytes: 32 * G });
  expect(movesOf(cluster)).toEqual(['a.service: m1 > m2']);
  expect(planOf(cluster).moves[0]?.reason).toBe(
    'rebalance: 3 units, 19 % of its memory reserved there, 1 unit, 7 % of its memory reserved here',
  );
});

test('a machine whose musterd was stopped neither gives nor gets units', () => {
  expect(movesOf(settled(['m1', 'm2'], named(6)).machine('m3', {}, 1))).toEqual([]);
  expect(movesOf(settled(['m1'], named(6)).machine('m1', {}, 1).machine('m2'))).toEqual([]);
});

test.each([
  ['a global unit', 'Global=true'],
  ['a pinned unit', 'MachineID=m1'],
  ['a unit with a condition that the other machine does not meet', 'MachineMetadata=zone=z1'],
  ['a unit for which the other machine is too small', 'MemoryReservation=2G'],
  ['a unit with Replaces=', 'Replaces=x.service'],
  ['a unit that conflicts with one on the other machine', 'Conflicts=b.service'],
])('stays where it is: %s', (_, fleet) => {
  const cluster = new PlannedCluster().machine('m1', { zone: 'z1' });
  cluster.capacity('m1', { memoryBytes: 64 * G });
  for (const name of Object.keys(named(4))) cluster.unit(name, fleet);
  cluster.settle();
  cluster.machine('m2', { zone: 'z2' }).capacity('m2', { memoryBytes: G });
  cluster.unit('b.service', 'MachineID=m2').unit('c.service', 'Global=true');
  cluster.settle();
  expect(movesOf(cluster)).toEqual([]);
});

test.each([
  ['has failed', 'failed', {}],
  ['has finished', 'inactive', { result: 'success' }],
  ['has finished and counts as active', 'active', { subState: 'exited' }],
  ['is being started', 'activating', {}],
  ['is flapping', 'active', { flapping: 7 }],
  ['has a problem', 'active', { problem: 'no' }],
])('a unit that %s is not moved', (_, activeState, state) => {
  const cluster = settled(['m1'], { 'a.service': '', 'b.service': '', 'c.service': '' });
  cluster.machine('m2');
  for (const name of ['a.service', 'b.service']) cluster.state(name, 'm1', activeState, state);
  expect(movesOf(cluster)).toEqual(['c.service: m1 > m2']);
});

test('a unit that has not answered, or still runs elsewhere, is not moved', () => {
  const cluster = settled(['m1'], { 'a.service': '', 'b.service': '', 'c.service': '' });
  cluster.machine('m2').state('a.service', 'm2', 'deactivating');
  cluster.state('b.service', 'm1', 'active', { answers: 0 });
  expect(movesOf(cluster)).toEqual(['c.service: m1 > m2']);
});

test('a loaded unit is moved unless it runs', () => {
  const cluster = new PlannedCluster().machine('m1');
  for (const name of ['a.service', 'b.service', 'c.service']) cluster.unit(name, '', 'loaded');
  cluster.settle();
  cluster.machine('m2');
  for (const name of ['b.service', 'c.service']) cluster.state(name, 'm1', 'inactive');
  expect(movesOf(cluster)).toEqual(['b.service: m1 > m2']);
});

test('nothing is moved while a machine is absent or the brake is on', () => {
  const cluster = settled(['m1', 'm2', 'm3'], named(9)).machine('m4').lose('m3');
  expect(planOf(cluster)).toEqual({ obstacle: 'machine m3 is down', moves: [] });
  cluster.machine('m3');
  expect(planOf(cluster).obstacle).toBeNull();
  const brake = { isOn: true, machines: [], reason: '', at: 0, modRevision: 1 };
  cluster.brake = brake;
  expect(planOf(cluster).obstacle).toMatch(/^failover is paused/);
});

test('units that follow each other move together, to a machine that takes all of them', () => {
  const cluster = new PlannedCluster().machine('m1').capacity('m1', { memoryBytes: 4 * G });
  cluster.unit('a.service').unit('b.service', 'MachineOf=a.service');
  cluster.unit('c.service', 'MachineOf=b.service\nMemoryReservation=2G');
  cluster.unit('x.service', 'MachineID=m1').unit('y.service', 'MachineID=m1').settle();
  cluster.machine('m2').capacity('m2', { memoryBytes: G });
  expect(movesOf(cluster)).toEqual([]);
  cluster.capacity('m2', { memoryBytes: 4 * G });
  expect(movesOf(cluster)).toEqual(['a.service b.service c.service: m1 > m2']);
});

test('if one of them cannot be moved, none is', () => {
  const cluster = settled(['m1'], {
    'a.service': '',
    'b.service': 'MachineOf=a.service',
    'c.service': '',
  });
  cluster.state('b.service', 'm1', 'failed');
  expect(movesOf(cluster.machine('m2'))).toEqual(['c.service: m1 > m2']);
});

test('units that must not run twice are stopped first, and moved after the others', () => {
  const cluster = settled(['m1'], {
    'a.service': 'OnPartition=stop',
    'b.timer': '',
    'c.service': 'MachineOf=b.timer',
    'd.service': '',
    'e.service': '',
    'f.service': '',
  });
  expect(planOf(cluster.machine('m2')).moves.map((m) => `${summaryOf(m)} ${m.order}`)).toEqual([
    'd.service: m1 > m2 successor-first',
    'e.service: m1 > m2 successor-first',
    'f.service: m1 > m2 successor-first',
  ]);
  for (const name of ['d.service', 'e.service', 'f.service']) cluster.units.delete(name);
  cluster.settle();
  expect(planOf(cluster).moves.map((m) => `${summaryOf(m)} ${m.order}`)).toEqual([
    'a.service: m1 > m2 stop-first',
  ]);
});

describe('preferences', () => {
  test('a unit goes to a machine that meets its preference', () => {
    const cluster = settled(['m1'], { 'a.service': 'PreferMetadata=zone=z2' }).machine('m2', {
      zone: 'z2',
    });
    const { moves } = planOf(cluster);
    expect(moves.map(summaryOf)).toEqual(['a.service: m1 > m2']);
    expect(moves[0]?.reason).toBe('rebalance: preferences that are not met: 1 there, 0 here');
  });

  test('instances are spread over a new zone', () => {
    const cluster = settled(['m1', 'm2'], named(6, 'Spread=zone')).machine('m3', { zone: 'z3' });
    const { moves } = planOf(cluster);
    expect(moves.map(summaryOf)).toEqual(['w@0.service: m1 > m3', 'w@1.service: m2 > m3']);
    expect(moves[0]?.reason).toBe('rebalance: others with the same zone: 2 there, 0 here');
  });

  test('a unit moves away from units that it avoids', () => {
    const cluster = settled(['m1'], { 'a.service': 'AvoidUnits=w@*.service', ...named(2) });
    cluster.machine('m2');
    expect(planOf(cluster).moves.map((move) => [summaryOf(move), move.reason])).toEqual([
      ['a.service: m1 > m2', 'rebalance: units to be kept apart: 2 there, 0 here'],
    ]);
  });

  test('an avoided unit moves away if the other one cannot', () => {
    const cluster = settled(['m1'], {
      'a.service': 'AvoidUnits=b.service\nMachineID=m1',
      'b.service': '',
    });
    expect(movesOf(cluster.machine('m2'))).toEqual(['b.service: m1 > m2']);
  });

  test('units that avoid each other in a cycle do not move forever', () => {
    const cluster = settled(['m1'], {
      'a.service': 'AvoidUnits=b.service',
      'b.service': 'AvoidUnits=c.service',
      'c.service': 'AvoidUnits=a.service',
    });
    const moves = findRebalanceMoves(buildModel(cluster.machine('m2').snapshot(), new Map()));
    const first = moves.next();
    expect(first.done === true ? null : summaryOf(first.value)).toBe('a.service: m1 > m2');
    expect(moves.next().done).toBe(true);
  });

  test('with pack, units move to the fullest machine that takes them', () => {
    const cluster = settled(['m1', 'm2'], named(5));
    cluster.policy = { placement: 'pack', origin: { by: 'test' }, modRevision: cluster.revision++ };
    expect(movesOf(cluster)).toEqual(['w@1.service: m2 > m1', 'w@3.service: m2 > m1']);
  });
});

test('a unit does not move back to a machine on which it failed', () => {
  const fleet = 'Reschedule=on-failure\nRescheduleDelaySec=1\nRescheduleResetSec=3600';
  const cluster = settled(['m1', 'm2'], { 'a.service': fleet });
  cluster.state('a.service', 'm1', 'failed').applyPlan();
  cluster.now += 2000;
  cluster.settle();
  cluster.settle();
  expect(cluster.where()['a.service']).toEqual(['m2']);
  for (const name of ['b.service', 'c.service', 'd.service']) {
    cluster.unit(name, 'MachineID=m2');
  }
  cluster.settle();
  expect(movesOf(cluster)).toEqual([]);
});

test.each([
  ['', 0],
  ['Sticky=no', 2],
])('units with data and "%s" make %i moves', (fleet, moves) => {
  const cluster = settled(['m1'], named(4, `${fleet}\n[Service]\nStateDirectory=w%i`));
  expect(movesOf(cluster.machine('m2'))).toHaveLength(moves);
});
