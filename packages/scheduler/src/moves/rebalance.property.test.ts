import type { PlannedMove } from '@muster/core/model/move';
import * as fc from 'fast-check';
import { findUnitConflict } from '../constraints/conflicts.ts';
import { machineMismatch } from '../constraints/machine.ts';
import { buildModel } from '../planner/incremental-model.ts';
import { findRebalanceMoves } from './rebalance.ts';
import { isAccepted, PlannedCluster } from '../testing/planned-cluster.ts';
import { MovingCluster } from '../testing/moving-cluster.ts';

const G = 2 ** 30;
const names = [
  'a.service',
  'b.service',
  'c.timer',
  ...[1, 2, 3, 4, 5, 6].map((i) => `w@${i}.service`),
];
const fleets = [
  '',
  '',
  '',
  'Global=true',
  'MachineID=m1',
  'MachineMetadata=zone=z1',
  'MachineMetadata=zone!=z1\nMemoryReservation=3G',
  'Conflicts=w@*.service',
  'Conflicts=[ab].service\nPorts=80',
  'MachineOf=a.service',
  'MachineOf=w@2.service\nMachineOf=b.service',
  'MachineOf=w@*.service',
  'Replaces=a.service',
  'Spread=zone',
  'Spread=zone\nPreferMetadata=zone=z2',
  'Spread=zone\nSpreadUnits=a.service w@1.service',
  'AvoidUnits=w@*.service',
  'AvoidUnits=b.service\nSpread=rack',
  'PreferMetadata=zone=z2\nAvoidMetadata=rack=r1',
  'Ports=80\nMemoryReservation=2G',
  'OnPartition=stop\nMemoryReservation=1G',
];

const machines = fc.array(
  fc.record({
    zone: fc.constantFrom('z1', 'z2', 'z3', null),
    rack: fc.constantFrom('r1', 'r2', null),
    gibibytes: fc.integer({ min: 2, max: 8 }),
  }),
  { minLength: 2, maxLength: 6, size: 'max' },
);
const units = fc.array(
  fc.record({
    fleet: fc.constantFrom(...fleets),
    state: fc.constantFrom('active', 'active', 'active', 'active', 'failed', 'inactive'),
  }),
  { minLength: names.length, maxLength: names.length },
);

/**
 * Units are placed on the first machines. Then the other machines join, and the units report their
 * states.
 */
function withNewMachines(
  asked: Parameters<Parameters<typeof machines.map>[0]>[0],
  contents: Parameters<Parameters<typeof units.map>[0]>[0],
  options: { readonly first: number; readonly isPacked: boolean },
): PlannedCluster {
  const cluster = new PlannedCluster();
  const join = (i: number): void => {
    const one = asked[i];
    if (one === undefined) return;
    const { zone, rack, gibibytes } = one;
    cluster.machine(`m${i}`, { ...(zone && { zone }), ...(rack && { rack }) });
    cluster.capacity(`m${i}`, { memoryBytes: gibibytes * G });
  };
  const first = Math.min(options.first, asked.length - 1);
  for (let i = 0; i < first; i += 1) join(i);
  for (const [i, name] of names.entries()) {
    const fleet = contents[i]?.fleet ?? '';
    if (isAccepted(name, fleet)) cluster.unit(name, fleet);
  }
  cluster.settle(40);
  for (let i = first; i < asked.length; i += 1) join(i);
  const placement = options.isPacked ? 'pack' : 'spread';
  cluster.policy = { placement, origin: { by: 'test' }, modRevision: cluster.revision++ };
  cluster.settle(40);
  for (const [i, name] of names.entries()) {
    const state = contents[i]?.state ?? 'active';
    for (const machine of cluster.assignments.get(name)?.keys() ?? []) {
      cluster.state(name, machine, state);
    }
  }
  return cluster;
}

/** A move takes away the unit whose `Conflicts=` has kept a global unit off a machine. */
const roomForGlobalUnit: Parameters<typeof withNewMachines> = [
  [1, 2, 3].map(() => ({ zone: 'z1', rack: 'r1', gibibytes: 2 })),
  [
    ...Array<string>(2).fill('Conflicts=w@*.service'),
    'Ports=80\nMemoryReservation=2G',
    ...Array<string>(5).fill(''),
    'Global=true',
  ].map((fleet) => ({ fleet, state: 'active' })),
  { first: 2, isPacked: false },
];

/** Nine units cannot need more moves than this. */
const mostMoves = 200;

function planOf(cluster: PlannedCluster): readonly PlannedMove[] {
  const moves: PlannedMove[] = [];
  for (const move of findRebalanceMoves(buildModel(cluster.snapshot(), new Map()))) {
    moves.push(move);
    if (moves.length === mostMoves)
      throw new Error(`it has no end: ${JSON.stringify(moves.slice(-9))}`);
  }
  return moves;
}

/** Applies a move as if it had been completed, with all units up. */
function carryOut(cluster: PlannedCluster, { units: moved, from, to }: PlannedMove): void {
  for (const name of moved) {
    const byMachine = cluster.assignments.get(name);
    const stored = byMachine?.get(from);
    if (stored === undefined) throw new Error(`${name} is not on ${from}`);
    const { activeState } = cluster.states.get(name)?.get(from) ?? { activeState: '' };
    const modRevision = cluster.revision++;
    byMachine?.delete(from);
    byMachine?.set(to, { ...stored, machine: to, modRevision });
    cluster.placements.set(name, {
      unit: name,
      machines: [{ machine: to, role: 'holder' }],
      modRevision,
    });
    cluster.states.delete(name);
    cluster.state(name, to, activeState);
  }
}

/** One sentence for each constraint that the move violates. */
function violations(cluster: PlannedCluster, { units: moved, to }: PlannedMove): string[] {
  const model = buildModel(cluster.snapshot(), new Map());
  const host = model.hosts.get(to);
  if (host === undefined) return [`there is no ${to}`];
  const { allocatable, allocated } = host.hostResources;
  const wrong = allocated.memory > (allocatable.memory ?? Infinity) ? [`${to} holds too much`] : [];
  for (const name of moved) {
    const unit = model.specs.get(name);
    if (unit === undefined) return [`${name} cannot be read`];
    const missing = model.affinity.of(name).find((peer) => !host.placed.has(peer));
    const why =
      machineMismatch(unit, host) ?? findUnitConflict(unit, host)?.reason ?? missing ?? null;
    if (why !== null) wrong.push(`${name} to ${to}: ${why}`);
  }
  return wrong;
}

test('every move is allowed, and after the last one there is nothing to move', async () => {
  let moves = 0;
  await fc.assert(
    fc.property(
      machines,
      units,
      fc.record({ first: fc.integer({ min: 1, max: 3 }), isPacked: fc.boolean() }),
      (asked, contents, options) => {
        const cluster = withNewMachines(asked, contents, options);
        const planned = planOf(cluster);
        expect(planOf(cluster)).toEqual(planned);
        for (const [i, move] of planned.entries()) {
          carryOut(cluster, move);
          expect({ i, move, wrong: violations(cluster, move) }).toEqual({ i, move, wrong: [] });
        }
        moves += planned.length;
        expect(planOf(cluster)).toEqual([]);
        // Units that had no machine may find one now, and global units one more. None may lose one.
        const lost = cluster.plan().changes.filter(({ unit, assign, withdraw }) => {
          const held = cluster.assignments.get(unit);
          if (held === undefined) return false;
          const isGlobal = contents[names.indexOf(unit)]?.fleet === 'Global=true';
          return (
            !isGlobal || withdraw.length > 0 || assign.some(({ machine }) => held.has(machine))
          );
        });
        expect(lost).toEqual([]);
      },
    ),
    { numRuns: 70, examples: [roomForGlobalUnit] },
  );
  expect(moves).toBeGreaterThan(50);
});

/** Events during a rebalance. */
const events = fc.array(
  fc.oneof(
    { weight: 6, arbitrary: fc.record({ type: fc.constant('lead' as const) }) },
    {
      weight: 6,
      arbitrary: fc.record({ type: fc.constant('act' as const), i: fc.nat({ max: 5 }) }),
    },
    { weight: 2, arbitrary: fc.record({ type: fc.constant('wait' as const) }) },
    { weight: 1, arbitrary: fc.record({ type: fc.constant('another leader' as const) }) },
    {
      weight: 1,
      arbitrary: fc.record({ type: fc.constant('break' as const), i: fc.nat({ max: 8 }) }),
    },
  ),
  { maxLength: 60, size: 'max' },
);

function applyEvent(
  world: MovingCluster,
  one: Parameters<Parameters<typeof events.map>[0]>[0][number],
): void {
  const machine = 'i' in one ? [...world.cluster.machines.keys()][one.i] : undefined;
  switch (one.type) {
    case 'lead':
      world.lead();
      return;
    case 'act':
      if (machine !== undefined) world.act(machine);
      return;
    case 'wait':
      world.cluster.now += 1_000;
      return;
    case 'another leader':
      world.changeLeader();
      return;
    case 'break':
      world.broken.add(names[one.i] ?? '');
      return;
  }
}

test('running units keep running during a rebalance, and none runs twice that must not [nightly]', async () => {
  let moved = 0;
  let failed = 0;
  await fc.assert(
    fc.property(
      machines,
      units.map((all) => all.map((each) => ({ ...each, state: 'active' as const }))),
      events,
      fc.record({
        first: fc.integer({ min: 1, max: 2 }),
        isPacked: fc.boolean(),
        atOnce: fc.integer({ min: 1, max: 3 }),
      }),
      (asked, contents, steps, { atOnce, ...options }) => {
        const world = new MovingCluster(withNewMachines(asked, contents, options));
        const { cluster } = world;
        const wasUp = names.filter((name) => world.copies(name).length === 1);
        const mayRunTwice = names.filter((_, i) => mayOverlap(names[i] ?? '', contents, i));
        const look = (): void => {
          const wrong = wasUp.flatMap((name) => {
            const copies = world.copies(name);
            if (copies.length > 1 && !mayRunTwice.includes(name))
              return `${name} runs on ${copies.join()}`;
            // A unit that has failed may have been moved because of that.
            const isDown =
              copies.length === 0 && mayRunTwice.includes(name) && !isTied(cluster, name);
            return isDown && !world.broken.has(name) ? `${name} runs nowhere` : [];
          });
          expect(wrong).toEqual([]);
        };
        world.begin({ atOnce });
        for (const one of steps) {
          applyEvent(world, one);
          look();
        }
        world.finish(look);
        const { rebalance } = cluster;
        const isOver = rebalance === null && planOf(cluster).length === 0;
        const hasFailed = rebalance?.end?.type === 'failed' && rebalance.moves.length === 0;
        expect({ rebalance, isOver: isOver || hasFailed }).toEqual({ rebalance, isOver: true });
        if (rebalance === null) moved += 1;
        else failed += 1;
      },
    ),
    { numRuns: 40 },
  );
  expect({ moved: moved > 15, failed: failed > 0 }).toEqual({ moved: true, failed: true });
});

function mayOverlap(
  name: string,
  contents: Parameters<Parameters<typeof units.map>[0]>[0],
  i: number,
): boolean {
  const fleet = contents[i]?.fleet ?? '';
  return (
    name.endsWith('.service') && isAccepted(name, fleet) && !fleet.includes('OnPartition=stop')
  );
}

/** Whether it moves together with others. One of them may have to be stopped first. */
function isTied(cluster: PlannedCluster, name: string): boolean {
  const { affinity } = buildModel(cluster.snapshot(), new Map());
  return affinity.of(name).length > 0 || (affinity.followers.get(name)?.size ?? 0) > 0;
}
