import { maxParallelMoves } from '@muster/core/model/move';
import { MovingCluster } from '../testing/moving-cluster.ts';
import { PlannedCluster } from '../testing/planned-cluster.ts';

/** Returns a cluster in which m1 is being drained of so many services with names. */
function draining(count: number, targets: readonly string[], fleet = ''): MovingCluster {
  const cluster = new PlannedCluster().machine('m1');
  for (let i = 0; i < count; i += 1) cluster.unit(`s${i}.service`, `Ports=${10_000 + i}\n${fleet}`);
  cluster.settle();
  for (const id of targets) cluster.machine(id);
  const world = new MovingCluster(cluster);
  world.act('m1');
  cluster.drain('m1');
  return world;
}

function pass(world: MovingCluster, ms: number): void {
  world.endsAt = world.cluster.now + ms;
  world.finish();
  world.cluster.now = world.endsAt;
}

const copies = ({ running }: MovingCluster, ...machines: string[]): number[] =>
  machines.map((machine) => running.get(machine)?.size ?? 0);

test('a machine gets further units when the last ones are warm, and old copies stay for clients', () => {
  const world = draining(120, ['m2']);
  pass(world, 1_999);
  expect(copies(world, 'm1', 'm2')).toEqual([120, maxParallelMoves]);
  pass(world, 1);
  expect(copies(world, 'm1', 'm2')).toEqual([120, 2 * maxParallelMoves]);
  pass(world, 3_999);
  expect(copies(world, 'm1', 'm2')).toEqual([120, 120]);
  pass(world, 1);
  expect(copies(world, 'm1', 'm2')).toEqual([120 - maxParallelMoves, 120]);
});

test('a written MinReadySec= counts in full as the time to warm up', () => {
  const world = draining(60, ['m2'], 'MinReadySec=6s');
  pass(world, 5_999);
  expect(copies(world, 'm2')).toEqual([maxParallelMoves]);
});

test('copies that are not up hold their slots, and the record of the moves stays bounded', () => {
  const world = draining(260, ['m2', 'm3', 'm4', 'm5', 'm6', 'm7']);
  for (let i = 0; i < 4; i += 1) world.lead();
  expect(world.cluster.moves?.moves).toHaveLength(maxParallelMoves);
  pass(world, 0);
  expect(world.cluster.moves?.moves).toHaveLength(250);
});

test('a new leader lets the copies warm up anew, and completes the drain', () => {
  const world = draining(110, ['m2']);
  pass(world, 3_000);
  world.changeLeader();
  pass(world, 1_999);
  expect(copies(world, 'm1', 'm2')).toEqual([110, 2 * maxParallelMoves]);
  pass(world, 60_000);
  expect(copies(world, 'm1', 'm2')).toEqual([0, 110]);
});

test('warm copies that crash together keep their old ones, and are not all tried again at once', () => {
  const world = draining(110, ['m2']);
  pass(world, 5_000);
  world.cluster.machine('m3');
  world.badMachine = 'm2';
  world.running.get('m2')?.clear();
  pass(world, 1_999);
  expect(copies(world, 'm1', 'm2', 'm3')).toEqual([110, 0, maxParallelMoves]);
  pass(world, 60_000);
  expect(copies(world, 'm1', 'm2', 'm3')).toEqual([0, 0, 110]);
});
