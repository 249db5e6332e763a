import { pinWriteBeforeDestroy } from '@muster/core/projects/destroyed-data';
import { MovingCluster } from './testing/moving-cluster.ts';
import { PlannedCluster, textOf } from './testing/planned-cluster.ts';

const db = 'db.service';
const withData = (fleet = ''): string => `${fleet}\n[Service]\nStateDirectory=db`;

/** The units run on m1, and an empty machine has joined since. */
function start(units: Record<string, string>, format?: number): MovingCluster {
  const cluster = new PlannedCluster().machine('m1', { disk: 'hdd' });
  cluster.format = format ?? cluster.format;
  for (const [name, fleet] of Object.entries(units)) cluster.unit(name, fleet);
  const world = new MovingCluster(cluster);
  world.finish();
  cluster.machine('m2', { disk: 'ssd' });
  return world;
}

function pinsOf(world: MovingCluster): Record<string, string> {
  world.finish();
  return Object.fromEntries([...world.cluster.pins].map(([unit, pin]) => [unit, pin.machine]));
}

function machinesAfterDrain(world: MovingCluster): Record<string, string[]> {
  world.cluster.drain('m1');
  world.finish();
  return world.cluster.where();
}

test.each([
  ['', 'm1'],
  ['Sticky=no', 'm2'],
])('after a drain, a unit with a directory and "%s" is on %s', (fleet, machine) => {
  expect(machinesAfterDrain(start({ [db]: withData(fleet) }))).toEqual({ [db]: [machine] });
});

test('the end of an upgrade pins the units where they run, and only names their directories', () => {
  const world = start({ 'a.target': '', [db]: withData('MachineOf=a.target') }, 1);
  const before = structuredClone(world.cluster.assignments);
  expect(pinsOf(world)).toEqual({});
  world.cluster.format = 2;
  expect(pinsOf(world)).toEqual({ 'a.target': 'm1', [db]: 'm1' });
  const named = { directories: ['/var/lib/db'], modRevision: expect.any(Number) };
  Object.assign(before.get(db)?.get('m1') ?? {}, named);
  expect(world.cluster.assignments).toEqual(before);
});

test('the pin outlasts the line Sticky=yes, also if the file names no data', () => {
  const world = start({ [db]: 'Sticky=yes' });
  world.cluster.unit(db, '');
  expect(machinesAfterDrain(world)).toEqual({ [db]: ['m1'] });
});

describe('the units that a stateful unit follows', () => {
  const units = {
    'a.service': '',
    'b.service': 'MachineOf=a.*\nSticky=no',
    [db]: withData('MachineOf=b.service'),
  };

  test('wait for its machine, and all return', () => {
    const world = start(units);
    world.cluster.shutDown('m1');
    world.finish();
    world.cluster.machine('m1');
    world.finish();
    expect(world.cluster.where()).toEqual({
      'a.service': ['m1'],
      'b.service': ['m1'],
      [db]: ['m1'],
    });
  });

  test('are free again when it gives its data up', () => {
    const world = start(units);
    world.cluster.unit(db, withData('MachineOf=b.service\nSticky=no'));
    expect(pinsOf(world)).toEqual({});
  });

  test('keep their pin if they have become stateful meanwhile', () => {
    const world = start(units);
    world.cluster.unit('a.service', 'Sticky=yes');
    world.finish();
    world.cluster.unit('a.service', '').units.delete(db);
    expect(pinsOf(world)).toEqual({ 'a.service': 'm1', [db]: 'm1' });
  });

  test('join it when they are renamed', () => {
    const world = start({ 'a.target': '', [db]: withData('MachineOf=a.target') });
    world.cluster
      .unit('b.target')
      .unit(db, withData('MachineOf=b.target'))
      .units.delete('a.target');
    world.finish();
    expect(world.cluster.where()).toEqual({ 'b.target': ['m1'], [db]: ['m1'] });
  });
});

test.each<[string, (cluster: PlannedCluster, fleet: string) => unknown]>([
  ['at once', (cluster, fleet) => cluster.unit(db, fleet)],
  ['in a rolling update', (cluster, fleet) => cluster.roll(db, textOf(fleet))],
])('a unit that gets its first directory and another kind of machine %s moves', (_, change) => {
  const world = start({ [db]: '' });
  change(world.cluster, withData('MachineMetadata=disk=ssd'));
  expect([pinsOf(world), world.cluster.where()]).toEqual([{ [db]: 'm2' }, { [db]: ['m2'] }]);
});

test.each([
  [db, 'store.service', 'm1'],
  ['db@1.service', 'db@2.service', 'm2'],
])('after %s is destroyed, %s with the same directory goes to %s', (old, name, machine) => {
  const world = start({ [old]: withData(), 'other.service': '' });
  const { cluster } = world;
  const snapshot = cluster.snapshot();
  for (const unit of snapshot.units.values().filter((each) => each.name === old))
    for (const { pin } of pinWriteBeforeDestroy(snapshot, unit, undefined))
      if (pin) cluster.pins.set(old, { ...pin, unit: old, modRevision: cluster.revision++ });
  cluster.units.delete(old);
  world.finish();
  cluster.unit(name, withData());
  expect(pinsOf(world)[name]).toBe(machine);
});
