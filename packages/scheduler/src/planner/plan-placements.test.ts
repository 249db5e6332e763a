import * as fc from 'fast-check';
import { buildModel } from './incremental-model.ts';
import type { Plan } from '../placement/plan.ts';
import { PlannedCluster as Cluster, isAccepted } from '../testing/planned-cluster.ts';

const three = (): Cluster => new Cluster().machine('m1').machine('m2').machine('m3');

test('units go to the least loaded machine, ties broken by machine id', () => {
  const cluster = three().unit('a.service').unit('b.service').unit('c.service').unit('d.service');
  cluster.applyPlan();
  expect(cluster.where()).toEqual({
    'a.service': ['m1'],
    'b.service': ['m2'],
    'c.service': ['m3'],
    'd.service': ['m1'],
  });
});

test('a second plan changes nothing', () => {
  const cluster = three().unit('a.service').unit('g.service', 'Global=true');
  cluster.applyPlan();
  expect(cluster.plan().changes).toEqual([]);
});

test.each([
  ['MachineID by its first 8 characters', 'MachineID=deadbeef', ['deadbeefcafe']],
  [
    'metadata, one key with two allowed values',
    'MachineMetadata=disk=ssd\nMachineMetadata=disk=nvme',
    ['m2'],
  ],
  [
    'metadata, two keys that must both match',
    'MachineMetadata=disk=ssd\nMachineMetadata=region=eu',
    ['m2'],
  ],
  [
    'a global unit with metadata runs on each match',
    'Global=true\nMachineMetadata=disk=ssd',
    ['m2', 'm3'],
  ],
])('%s', (_name, fleet, expected) => {
  const cluster = new Cluster()
    .machine('deadbeefcafe')
    .machine('m2', { disk: 'ssd', region: 'eu' })
    .machine('m3', { disk: 'ssd' })
    .unit('a.service', fleet);
  cluster.applyPlan();
  expect(cluster.where()['a.service']).toEqual(expected);
});

test('the file of a global template is on every machine while the template is loaded', () => {
  const template = (desiredState: 'loaded' | 'inactive' | 'launched'): Cluster =>
    cluster.unit('t@.service', 'Global=true', desiredState);
  const cluster = three();
  template('loaded').settle();
  expect(cluster.where()).toEqual({ 't@.service': ['m1', 'm2', 'm3'] });
  cluster.machine('m4').settle();
  expect(cluster.where()).toEqual({ 't@.service': ['m1', 'm2', 'm3', 'm4'] });
  template('inactive').settle();
  expect(cluster.where()['t@.service'] ?? []).toEqual([]);
  template('launched').settle();
  expect(cluster.where()['t@.service'] ?? []).toEqual([]);
});

test('a restart or start on one machine is assigned to that machine only', () => {
  const cluster = three().unit('a.service').unit('all.service', 'Global=true');
  cluster.applyPlan();
  cluster.request('all.service', { restarts: 1, perMachine: { m2: { restarts: 2, starts: 1 } } });
  const told = (plan: Plan): string[] =>
    plan.changes.flatMap(({ assign }) =>
      assign.map((each) => `${each.unit} ${each.machine} ${each.restarts}/${each.starts ?? 0}`),
    );
  expect(told(cluster.applyPlan())).toEqual([
    'all.service m1 1/0',
    'all.service m2 3/1',
    'all.service m3 1/0',
  ]);
  expect(told(cluster.applyPlan())).toEqual([]);
  cluster.request('all.service', { restarts: 1, perMachine: { m2: { restarts: 2, starts: 2 } } });
  expect(told(cluster.applyPlan())).toEqual(['all.service m2 3/2']);
  cluster.request('a.service', { restarts: 0, perMachine: { m1: { restarts: 0, starts: 1 } } });
  expect(told(cluster.applyPlan())).toEqual(['a.service m1 0/1']);
  expect(told(cluster.applyPlan())).toEqual([]);
});

test('a unit that no machine can take has a reason for each machine', () => {
  const plan = three().unit('a.service', 'MachineMetadata=disk=ssd').plan();
  expect(plan.changes).toEqual([]);
  expect(plan.unplaced).toEqual([
    {
      unit: 'a.service',
      reason: 'no machine can take it',
      machines: ['m1', 'm2', 'm3'].map((machine) => ({
        machine,
        reason: 'MachineMetadata wants disk=ssd, the machine has no disk',
      })),
    },
  ]);
});

test.each([
  ['the new unit has Conflicts=', '', 'Conflicts=a.service'],
  ['the placed unit has Conflicts=', 'Conflicts=b.*', ''],
])('conflicts hold in both directions: %s', (_name, first, second) => {
  const cluster = new Cluster().machine('m1').unit('a.service', first).unit('b.service', second);
  const plan = cluster.applyPlan();
  expect(cluster.where()).toEqual({ 'a.service': ['m1'] });
  expect(plan.unplaced.map((u) => u.unit)).toEqual(['b.service']);
});

test('conflicting instances are on different machines, and one too many is not placed', () => {
  const cluster = three();
  for (const i of [1, 2, 3, 4]) cluster.unit(`web@${i}.service`, 'Conflicts=web@*.service');
  const plan = cluster.applyPlan();
  expect(Object.values(cluster.where()).flat().sort()).toEqual(['m1', 'm2', 'm3']);
  expect(plan.unplaced.map((u) => u.unit)).toEqual(['web@4.service']);
});

test('of two units that conflict from now on, the younger one moves after it has stopped', () => {
  const cluster = new Cluster().machine('m1').unit('old.service').unit('young.service');
  cluster.applyPlan();
  cluster.state('old.service', 'm1', 'active').state('young.service', 'm1', 'active');
  cluster.machine('m2').unit('young.service', 'Conflicts=old.service');
  cluster.applyPlan();
  expect(cluster.where()).toEqual({ 'old.service': ['m1'] });
  cluster.states.get('young.service')?.delete('m1');
  cluster.applyPlan();
  expect(cluster.where()).toEqual({ 'old.service': ['m1'], 'young.service': ['m2'] });
});

test('a unit with MachineOf= is placed after its peer, whatever their names are', () => {
  const cluster = three()
    .unit('x.service')
    .unit('z.service')
    .unit('a.service', 'MachineOf=z.service');
  cluster.applyPlan();
  const where = cluster.where();
  expect(where['a.service']).toEqual(where['z.service']);
});

test('a unit waits until a conflicting unit has ended, even a destroyed one', () => {
  const cluster = new Cluster().machine('m1').unit('a.service', 'Conflicts=b.service');
  cluster.settle();
  cluster.units.delete('a.service');
  cluster.unit('b.service').unit('c.service', 'Conflicts=a.service').unit('d.service');
  const plan = cluster.applyPlan();
  expect(cluster.where()).toEqual({ 'b.service': ['m1'], 'd.service': ['m1'] });
  expect(plan.unplaced).toEqual([
    {
      unit: 'c.service',
      reason: 'no machine can take it',
      machines: [
        {
          machine: 'm1',
          reason: 'a.service runs there still and matches Conflicts=a.service',
          blockedBy: 'a.service',
        },
      ],
    },
  ]);
  cluster.report().settle();
  expect(cluster.where()['c.service']).toEqual(['m1']);
});

test('conflicts are resolved from the oldest unit on: a unit that leaves evicts no younger one', () => {
  const cluster = new Cluster().machine('m1');
  cluster.unit('c.service').unit('b.service').unit('a.service').settle();
  cluster.machine('m2');
  cluster
    .unit('c.service', 'Conflicts=b.service')
    .unit('b.service', 'Conflicts=a.service')
    .settle();
  expect(cluster.where()).toEqual({
    'a.service': ['m1'],
    'b.service': ['m2'],
    'c.service': ['m1'],
  });
});

describe('units that follow each other', () => {
  test('are placed together, on a machine that takes all of them', () => {
    const cluster = three()
      .machine('m2', { disk: 'ssd' })
      .unit('x.service', 'MachineMetadata=disk=ssd')
      .unit('a.service', 'MachineOf=b.service')
      .unit('b.service', 'MachineOf=c.service')
      .unit('c.service', 'MachineOf=a.service\nMachineMetadata=disk=ssd');
    cluster.settle();
    const where = cluster.where();
    for (const unit of ['a.service', 'b.service', 'c.service']) expect(where[unit]).toEqual(['m2']);
  });

  test('are not placed if no machine takes all of them, and the reason names the unit', () => {
    const cluster = new Cluster().machine('m1');
    cluster.unit('a.service', 'MachineOf=b.service');
    cluster.unit('b.service', 'MachineOf=a.service\nMachineMetadata=disk=ssd');
    const reason = 'MachineMetadata wants disk=ssd, the machine has no disk';
    expect(cluster.settle()).toEqual([]);
    expect(cluster.plan().unplaced.map(({ machines }) => machines)).toEqual([
      [{ machine: 'm1', reason: `b.service has to come along: ${reason}` }],
      [{ machine: 'm1', reason }],
    ]);
  });

  test('wait for one that is inactive', () => {
    const cluster = new Cluster().machine('m1').unit('a.service', 'MachineOf=b.service');
    cluster.unit('b.service', 'MachineOf=a.service', 'inactive');
    expect(cluster.settle()).toEqual([]);
    expect(cluster.plan().unplaced[0]?.machines).toEqual([
      { machine: 'm1', reason: 'MachineOf=b.service is not on it' },
    ]);
    cluster.unit('b.service', 'MachineOf=a.service').settle();
    expect(cluster.where()).toEqual({ 'a.service': ['m1'], 'b.service': ['m1'] });
  });
});

test('units of a failed machine are placed elsewhere, and their old copies are released', () => {
  const cluster = three().unit('a.service', '', 'launched');
  cluster.applyPlan();
  cluster.machines.delete('m1');
  cluster.applyPlan();
  expect(cluster.where()).toEqual({ 'a.service': ['m1:released', 'm2'] });
  expect(cluster.plan().changes).toEqual([]);
  cluster.state('a.service', 'm2', 'active').settle();
  expect(cluster.where()).toEqual({ 'a.service': ['m2'] });
});

test('no unit moves until an absent machine counts as failed', () => {
  const cluster = three().unit('a.service');
  cluster.applyPlan();
  cluster.machines.delete('m1');
  expect(cluster.plan(false).changes).toEqual([]);
});

test('a machine with an unreadable presence record is not absent', () => {
  const cluster = three().unit('a.service');
  cluster.applyPlan();
  cluster.machines.delete('m1');
  cluster.corrupt.push({ key: '/muster/machine/m1', problem: 'bootId is not a string' });
  expect(cluster.plan().changes).toEqual([]);
});

test.each([
  ['global', 'Global=true'],
  ['pinned', 'MachineID=m1'],
])('a %s unit of an absent machine keeps its assignment', (_name, fleet) => {
  const cluster = new Cluster().machine('m1').unit('a.service', fleet);
  cluster.applyPlan();
  cluster.machines.delete('m1');
  cluster.machine('m2');
  cluster.applyPlan();
  expect(cluster.where()['a.service']).toContain('m1');
});

test('a machine whose musterd was stopped keeps its units and gets no new ones', () => {
  const cluster = new Cluster().machine('m1').unit('a.service');
  cluster.applyPlan();
  cluster.machine('m1', {}, 1).machine('m2').unit('b.service');
  cluster.applyPlan();
  expect(cluster.where()).toEqual({ 'a.service': ['m1'], 'b.service': ['m2'] });
});

test('a destroyed unit is withdrawn, but not one with an unreadable record', () => {
  const cluster = three().unit('a.service').unit('b.service');
  cluster.settle();
  cluster.units.clear();
  cluster.corrupt.push({ key: '/muster/unit/b.service', problem: 'not JSON' });
  cluster.applyPlan();
  expect(Object.keys(cluster.where())).toEqual(['b.service']);
});

test('a unit whose file is missing from the store is left alone and reported', () => {
  const cluster = three().unit('a.service');
  cluster.applyPlan();
  cluster.files.clear();
  const plan = cluster.plan();
  expect(plan.changes).toEqual([]);
  expect(plan.unplaced[0]?.reason).toMatch(/is not stored$/);
});

test('a unit moves when the metadata of its machine no longer match, after it has stopped', () => {
  const cluster = new Cluster().machine('m1', { disk: 'ssd' }).machine('m2', { disk: 'ssd' });
  cluster.unit('a.service', 'MachineMetadata=disk=ssd').applyPlan();
  cluster.state('a.service', 'm1', 'active').machine('m1', {});
  cluster.applyPlan();
  expect(cluster.where()).toEqual({});
  expect(cluster.plan().unplaced[0]?.machines[1]?.reason).toBe('it is still being stopped on m1');
  cluster.states.clear();
  cluster.applyPlan();
  expect(cluster.where()).toEqual({ 'a.service': ['m2'] });
});

test('no unit has to leave a machine while musterd is stopped there', () => {
  const cluster = new Cluster().machine('m1', { disk: 'ssd' });
  cluster.unit('a.service', 'MachineMetadata=disk=ssd').unit('b.service').settle();
  cluster.machine('m1', {}, 1).machine('m2', { disk: 'ssd' });
  cluster.unit('b.service', 'Conflicts=a.service');
  expect(cluster.applyPlan().changes.flatMap(({ withdraw }) => withdraw)).toEqual([]);
  expect(cluster.where()).toEqual({ 'a.service': ['m1'], 'b.service': ['m1'] });
  cluster.machine('m1').settle();
  expect(cluster.where()).toEqual({ 'a.service': ['m2'], 'b.service': ['m1'] });
});

describe('a unit that is not global any more', () => {
  const global = (): Cluster => three().unit('a.service', 'Global=true');

  test('stays on one machine, and is on all machines when it is global again', () => {
    const cluster = global();
    cluster.settle();
    cluster.unit('a.service').settle();
    expect(cluster.where()['a.service']).toEqual(['m1']);
    cluster.unit('a.service', 'Global=true').settle();
    expect(cluster.where()['a.service']).toEqual(['m1', 'm2', 'm3']);
  });

  test('stays where it is up, otherwise on a present machine', () => {
    for (const mayDeclareAbsent of [true, false]) {
      const cluster = global();
      cluster.settle();
      cluster.state('a.service', 'm2', 'failed').state('a.service', 'm3', 'failed').lose('m1');
      cluster.unit('a.service').applyPlan(mayDeclareAbsent);
      expect(cluster.where()['a.service']).toEqual(['m2']);
    }
  });
});

const name = fc.constantFrom('a', 'b', 'c', 'd', 'e').map((n) => `${n}.service`);
const fleetLine = fc.oneof(
  fc.constant(''),
  fc.constant('Global=true'),
  name.map((n) => `Conflicts=${n}`),
  fc.constant('Conflicts=*.service'),
  fc.constant('MachineMetadata=disk=ssd'),
  name.map((n) => `MachineOf=${n}`),
);
const step = fc.oneof(
  fc.record({ type: fc.constant('unit' as const), name, fleet: fleetLine }),
  fc.record({ type: fc.constant('destroy' as const), name }),
  fc.record({
    type: fc.constant('machine' as const),
    id: fc.constantFrom('m1', 'm2', 'm3'),
    disk: fc.constantFrom('ssd', 'hdd'),
  }),
  fc.record({ type: fc.constant('lose' as const), id: fc.constantFrom('m1', 'm2', 'm3') }),
);

test('units have one holder at most and no conflicts, and a second plan changes nothing', async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 25 }), (steps) => {
      const cluster = new Cluster();
      for (const s of steps) {
        if (s.type === 'unit') {
          if (isAccepted(s.name, s.fleet)) cluster.unit(s.name, s.fleet);
        } else if (s.type === 'destroy') cluster.units.delete(s.name);
        else if (s.type === 'machine') cluster.machine(s.id, { disk: s.disk });
        else cluster.machines.delete(s.id);
        // The next plan may use what an eviction has freed.
        for (let i = 0; i < 12 && cluster.applyPlan().changes.length > 0; i += 1);
        expect(cluster.plan().changes).toEqual([]);
        expect(breaches(cluster)).toEqual([]);
      }
    }),
    { numRuns: 300 },
  );
});

/** One sentence for each unit that has several holders or is on a machine with a conflict. */
function breaches(cluster: Cluster): string[] {
  const model = buildModel(cluster.snapshot(), new Map());
  const found: string[] = [];
  for (const [unit, places] of Object.entries(cluster.where())) {
    const requirements = model.specs.get(unit)?.requirements;
    const holders = places.filter((place) => !place.includes(':'));
    if (requirements?.isGlobal !== true && holders.length > 1)
      found.push(`${unit} on ${holders.join()}`);
    for (const machine of holders) {
      const residents = model.hosts.get(machine)?.placed ?? new Map<string, unknown>();
      for (const pattern of requirements?.conflicts ?? []) {
        const clash =
          pattern === '*.service' ? residents.size > 1 : pattern !== unit && residents.has(pattern);
        if (clash) found.push(`${unit} with Conflicts=${pattern} on ${machine}`);
      }
    }
  }
  return found;
}
