import type { Assignment } from '@muster/core/model/assignment';
import { defaultAvailability } from '@muster/core/options/availability';
import { hashUnitFile, parseUnitFile, serializeUnitFile } from '@muster/core/unit-file/parser';
import * as fc from 'fast-check';
import { findUnitConflict } from './constraints/conflicts.ts';
import { machineMismatch } from './constraints/machine.ts';
import { ExplainerModels } from './explain/explainer-models.ts';
import { explainWhenSettled, previewPlacements } from './explain/preview.ts';
import type { Host } from './hosts/host.ts';
import type { Model } from './model/model.ts';
import { buildModel } from './planner/incremental-model.ts';
import type { Plan } from './placement/plan.ts';
import { Planner } from './planner/planner.ts';
import { rejectionReason } from './constraints/filter.ts';
import { compareScores, scorerFor } from './selection/score.ts';
import { writeMoves } from './testing/moving-cluster.ts';
import { ChangeFinder } from './testing/change-finder.ts';
import { isAccepted, PlannedCluster, textOf } from './testing/planned-cluster.ts';

const machines = ['m1', 'm2', 'm3', 'm4', 'm5'];
const names = ['a.service', 'b.service', 'w@1.service', 'w@2.service', 'w@3.service', 'w@.service'];
const fleets = [
  '',
  'Global=true',
  'MachineID=m2',
  'MachineID=m2\nMemoryReservation=2G',
  'MemoryReservation=2G\nCPUReservation=25%',
  'MachineMetadata=zone=z1',
  'MachineMetadata=zone!=z1\nMemoryReservation=3G',
  'Conflicts=w@*.service',
  'Conflicts=a.service',
  'Conflicts=[ab].service\nPorts=80',
  'MachineOf=a.service',
  'MachineOf=w@1.service\nMachineOf=b.service',
  'MachineOf=w@2.service',
  'MachineOf=w@*.service',
  'Replaces=w@*.service',
  'Replaces=a.service',
  'Spread=zone',
  'PreferMetadata=zone=z2\nAvoidUnits=w@*.service',
  'Ports=80',
  'Ports=81',
  'Ports=80\nMemoryReservation=2G',
  'Reschedule=on-failure\nRescheduleDelaySec=5\nRescheduleLimit=2',
  'OnPartition=stop',
  'Global=true\nConflicts=b.service',
];

const zone = fc.constantFrom('z1', 'z2', 'z3');

interface Actors {
  readonly units: readonly string[];
  readonly fleets: readonly string[];
  readonly machines: readonly string[];
}

/** Random events for these units and machines, with plans in between. */
function stepsOf(actors: Actors) {
  const unit = fc.constantFrom(...actors.units);
  const machine = fc.constantFrom(...actors.machines);
  const fleet = fc.constantFrom(...actors.fleets);
  return fc.oneof(
    {
      weight: 6,
      arbitrary: fc.record({
        type: fc.constant('submit' as const),
        unit,
        fleet,
      }),
    },
    { weight: 2, arbitrary: fc.record({ type: fc.constant('destroy' as const), unit }) },
    {
      weight: 2,
      arbitrary: fc.record({
        type: fc.constant('roll' as const),
        unit,
        /** null: the unit is restarted with the same file. */
        fleet: fc.option(fleet),
      }),
    },
    {
      weight: 1,
      arbitrary: fc.record({
        type: fc.constant('drain' as const),
        machine,
        isForced: fc.boolean(),
        isOver: fc.boolean(),
      }),
    },
    {
      weight: 1,
      arbitrary: fc.record({
        type: fc.constant('want' as const),
        unit,
        state: fc.constantFrom('inactive' as const, 'loaded' as const, 'launched' as const),
      }),
    },
    {
      weight: 4,
      arbitrary: fc.record({
        type: fc.constant('join' as const),
        machine,
        zone,
        isAway: fc.boolean(),
      }),
    },
    { weight: 2, arbitrary: fc.record({ type: fc.constant('vanish' as const), machine }) },
    { weight: 1, arbitrary: fc.record({ type: fc.constant('relabel' as const), machine, zone }) },
    {
      weight: 1,
      arbitrary: fc.record({
        type: fc.constant('resize' as const),
        machine,
        gibibytes: fc.integer({ min: 2, max: 8 }),
      }),
    },
    {
      weight: 1,
      arbitrary: fc.record({ type: fc.constant('pack' as const), isPacked: fc.boolean() }),
    },
    { weight: 1, arbitrary: fc.record({ type: fc.constant('loseFile' as const), unit }) },
    {
      weight: 1,
      arbitrary: fc.record({ type: fc.constant('garble' as const), unit, isMended: fc.boolean() }),
    },
    {
      weight: 5,
      arbitrary: fc.record({
        type: fc.constant('report' as const),
        unit,
        machine,
        activeState: fc.constantFrom('active', 'inactive', 'failed', null),
        /** The file that the unit was started with; null: the assigned one. */
        ran: fc.option(fleet, { freq: 2 }),
      }),
    },
    {
      weight: 1,
      arbitrary: fc.record({
        type: fc.constant('bringFile' as const),
        fleet,
      }),
    },
    {
      weight: 2,
      arbitrary: fc.record({
        type: fc.constant('upgrade' as const),
        machine,
        unit,
        fleet,
      }),
    },
    { weight: 2, arbitrary: fc.record({ type: fc.constant('reportAll' as const) }) },
    {
      weight: 1,
      arbitrary: fc.record({
        type: fc.constant('wait' as const),
        seconds: fc.integer({ min: 1, max: 20 }),
      }),
    },
    {
      weight: 8,
      arbitrary: fc.record({ type: fc.constant('plan' as const), mayDeclareAbsent: fc.boolean() }),
    },
  );
}
const step = stepsOf({ units: names, fleets, machines });
type Step = typeof step extends fc.Arbitrary<infer T> ? T : never;

const G = 2 ** 30;
const origin = { by: 'test' };

/** Applies an event. */
function applyEvent(cluster: PlannedCluster, one: Exclude<Step, { type: 'plan' }>): void {
  switch (one.type) {
    case 'submit':
      if (isAccepted(one.unit, one.fleet)) cluster.unit(one.unit, one.fleet);
      return;
    case 'destroy':
      cluster.units.delete(one.unit);
      return;
    case 'roll': {
      const isLaunched = cluster.units.get(one.unit)?.desiredState === 'launched';
      if (!isLaunched || !isAccepted(one.unit, one.fleet ?? '')) return;
      cluster.roll(one.unit, one.fleet === null ? undefined : textOf(one.fleet));
      return;
    }
    case 'drain':
      if (one.isOver) cluster.maintenance.delete(one.machine);
      else cluster.drain(one.machine, one.isForced ? { isForced: true } : {});
      return;
    case 'want': {
      const known = cluster.units.get(one.unit);
      if (known === undefined) return;
      const modRevision = cluster.revision++;
      cluster.units.set(one.unit, { ...known, desiredState: one.state, modRevision });
      return;
    }
    case 'join':
      cluster.machine(one.machine, { zone: one.zone }, one.isAway ? 1 : null);
      cluster.capacity(one.machine, { memoryBytes: 8 * G });
      return;
    case 'vanish':
      cluster.lose(one.machine);
      return;
    case 'relabel': {
      const modRevision = cluster.revision++;
      const metadata = { zone: one.zone };
      cluster.settings.set(one.machine, { machine: one.machine, metadata, modRevision });
      return;
    }
    case 'resize':
      if (!cluster.machines.has(one.machine)) return;
      cluster.capacity(one.machine, { memoryBytes: one.gibibytes * G });
      return;
    case 'pack': {
      const placement = one.isPacked ? 'pack' : 'spread';
      cluster.policy = { placement, origin, modRevision: cluster.revision++ };
      return;
    }
    case 'loseFile':
      cluster.files.delete(cluster.units.get(one.unit)?.hash ?? '');
      return;
    case 'garble': {
      const key = `/muster/placement/${one.unit}`;
      cluster.corrupt.splice(0);
      if (!one.isMended) cluster.corrupt.push({ key, problem: 'it is no JSON' });
      return;
    }
    case 'report':
      if (!cluster.machines.has(one.machine)) return;
      if (one.activeState === null) cluster.states.get(one.unit)?.delete(one.machine);
      else {
        const ran = one.ran === null ? {} : { hash: hashUnitFile(parseUnitFile(textOf(one.ran))) };
        cluster.state(one.unit, one.machine, one.activeState, ran);
      }
      return;
    case 'bringFile':
      cluster.files.set(
        hashUnitFile(parseUnitFile(textOf(one.fleet))),
        serializeUnitFile(parseUnitFile(textOf(one.fleet))),
      );
      return;
    case 'upgrade': {
      // musterd is stopped there, a unit gets another file, and musterd is back.
      const away = cluster.machines.get(one.machine);
      if (away === undefined || !isAccepted(one.unit, one.fleet)) return;
      const awaySince = cluster.now;
      cluster.machines.set(one.machine, { ...away, awaySince, modRevision: cluster.revision++ });
      cluster.unit(one.unit, one.fleet).applyPlan(false);
      cluster.machines.set(one.machine, { ...away, modRevision: cluster.revision++ });
      return;
    }
    case 'reportAll':
      cluster.report();
      return;
    case 'wait':
      cluster.now += one.seconds * 1000;
      return;
  }
}

function join(cluster: PlannedCluster, id: string): void {
  applyEvent(cluster, { type: 'join', machine: id, zone: 'z1', isAway: false });
}

/** Everything in a model that can be compared. Collections without an order are sorted. */
function comparable(model: Model): unknown {
  const sorted = <T>(items: Iterable<T>): T[] => {
    return [...items].sort((a, b) => (String(a) < String(b) ? -1 : 1));
  };
  const hosts = [...model.hosts.values()].map((host) => ({
    id: host.id,
    rank: host.rank,
    metadata: host.metadata,
    placed: sorted(host.placed.keys()),
    withConflicts: sorted(host.withConflicts.keys()),
    incoming: sorted(host.incoming),
    terminating: sorted(host.terminating.keys()),
    terminatingWithConflicts: sorted(host.terminatingWithConflicts.keys()),
    allocated: host.hostResources.allocated,
    allocatable: host.hostResources.allocatable,
    listeners: sorted(host.hostResources.listeners.sets.keys()),
  }));
  return {
    hosts: hosts.sort((a, b) => (a.id < b.id ? -1 : 1)),
    schedulable: model.schedulable.map(({ id }) => id),
    order: [...model.index.mayTake(plain)].map(({ id }) => id),
    hostsOf: names.map((name) => sorted([...model.index.hostsOf(name)].map(({ id }) => id))),
    unreadableUnits: sorted(model.unreadableUnits),
    absent: sorted(model.absent),
    unreadableMachines: sorted(model.unreadableMachines),
    assigned: sorted([...model.assigned].map(([id, units]) => `${id} ${sorted(units).join()}`)),
    specs: sorted([...model.specs].map(([name, { hash }]) => `${name} ${hash}`)),
    pending: sorted([...model.pending].map(([name, { hash }]) => `${name} ${hash}`)),
    instances: sorted([...model.instances].map(([name, of]) => `${name} ${sorted(of).join()}`)),
    followers: sorted(
      [...model.affinity.followers].map(([id, units]) => `${id} ${sorted(units).join()}`),
    ),
    cycles: sorted(
      [...model.affinity.cycles()].map(([name, circle]) => `${name} ${circle.join()}`),
    ),
    unsettled: sorted(model.unsettled),
    failing: sorted(model.failing),
    orphans: sorted(model.orphans),
  };
}

const plain = {
  name: 'nobody.service',
  hash: '',
  createRevision: 0,
  requirements: {
    machineId: null,
    metadata: new Map(),
    metadataTests: [],
    machineOf: [],
    conflicts: [],
    replaces: [],
    isGlobal: false,
    reschedule: null,
    onPartition: 'keep' as const,
    preferences: null,
    resources: null,
    isSticky: false,
    needsQuadlet: false,
    isOnce: false,
    availability: defaultAvailability,
    check: null,
    replacement: { drainMs: null, canaryMs: 2_000, goesBack: 'elsewhere' as const },
  },
  conflicts: [],
  replaces: [],
  machineKey: '',
  resourceKey: null,
  endsWhenDone: false,
};

/** Reasons for which a unit may leave a machine. A better place elsewhere is none of them. */
const namedReasons = [
  /^the unit (?:was destroyed|is to be inactive)$/,
  /^a template does not run$/,
  /^MachineID=|^MachineMetadata wants |^(?:\S+ of )?MachineOf=\S+ is on another machine$/,
  /^\S+ is there and (?:has|matches) Conflicts=/,
  /^\S+ is there, matches Replaces=\S+, and \S+ (?:has no other machine|is global|follows it|is placed first|cannot be read)$/,
  /^(?:follows a unit )?replaced by |^follows \S+$/,
  /^MemoryReservation=3G wants |^MemoryReservation=2G wants |^Ports=8[01] wants /,
  /^it failed (?:on|there)/,
  /^its machine (?:is gone|was removed)$/,
  /^m\d is drained$|^it gets its new content there$/,
  /^it (?:belongs|is up) on |^it does not run there any more$/,
];

/** One sentence for each unit that leaves a machine without such a reason. */
function unexplained({ changes }: Plan): string[] {
  return changes.flatMap(({ unit: name, withdraw, assign }) =>
    [...withdraw, ...assign.filter(({ isLeaving }) => isLeaving === true)]
      .filter(({ reason }) => !namedReasons.some((named) => named.test(reason)))
      .map(({ machine: id, reason }) => `${name} off ${id}: ${reason}`),
  );
}

/** One sentence for each unit that has come to a machine on which it may not be. */
function misplaced(cluster: PlannedCluster, { changes, unplaced }: Plan, was: Places): string[] {
  const model = buildModel(cluster.snapshot(), new Map());
  // A unit that still has to end elsewhere may arrive later than those that follow it.
  const isEnding = (name: string): boolean => {
    const refusals = unplaced.find(({ unit: each }) => each === name)?.machines ?? [];
    return refusals.some(({ reason }) => reason.startsWith('it is still being stopped on '));
  };
  const wrong: string[] = [];
  for (const { unit: name, assign } of changes) {
    const spec = model.specs.get(name);
    for (const { machine: id, role, isLeaving } of assign) {
      const host = model.hosts.get(id);
      const isNew = was.get(name)?.has(id) !== true && role === 'holder' && isLeaving !== true;
      if (!isNew || spec === undefined || host === undefined) continue;
      const missing = model.affinity
        .of(name)
        .find((peer) => !host.placed.has(peer) && !isEnding(peer));
      const why =
        machineMismatch(spec, host) ?? findUnitConflict(spec, host)?.reason ?? missing ?? null;
      if (why !== null) wrong.push(`${name} to ${id}: ${why}`);
    }
  }
  return wrong;
}

/**
 * One sentence for each unit that has to leave because of its port, although it is up with the
 * port, was not changed, and the other unit is not known to be up with it.
 */
function evictedFromPort(cluster: PlannedCluster, { changes }: Plan, before: Assigned): string[] {
  const isUpWithPort = (name: string, id: string): boolean => {
    const state = cluster.states.get(name)?.get(id);
    const isUp = state?.activeState === 'active';
    return isUp && /^Ports=80$/m.test(cluster.files.get(state.hash) ?? '');
  };
  return changes.flatMap(({ unit: name, withdraw }) =>
    withdraw
      .filter(({ machine: id }) => isUpWithPort(name, id))
      .filter(({ machine: id }) => {
        const hashes = [cluster.units.get(name)?.hash, cluster.states.get(name)?.get(id)?.hash];
        return hashes.every((hash) => hash === before.get(name)?.get(id)?.hash);
      })
      .filter(({ machine: id, reason }) => {
        const by = / (\S+) has it$/.exec(reason)?.[1];
        return by !== undefined && !isUpWithPort(by, id);
      })
      .map(({ machine: id, reason }) => `${name} off ${id}: ${reason}`),
  );
}

type Assigned = ReadonlyMap<string, ReadonlyMap<string, Assignment>>;
type Places = ReadonlyMap<string, ReadonlySet<string>>;

function placesIn({ assignments }: PlannedCluster): Places {
  return new Map([...assignments].map(([name, of]) => [name, new Set(of.keys())]));
}

test('every plan obeys the constraints and gives a reason for each move, and the cluster settles', async () => {
  let moves = 0;
  await fc.assert(
    fc.property(fc.array(step, { minLength: 10, maxLength: 60, size: 'max' }), (steps) => {
      const cluster = new PlannedCluster();
      for (const id of machines.slice(2)) join(cluster, id);
      for (const [i, one] of steps.entries()) {
        if (one.type !== 'plan') {
          applyEvent(cluster, one);
          continue;
        }
        const was = placesIn(cluster);
        const plan = cluster.plan(one.mayDeclareAbsent);
        writeMoves(cluster, plan);
        cluster.carryOut(plan);
        moves += plan.changes.flatMap(({ withdraw, assign }) => {
          return [...withdraw, ...assign.filter(({ isLeaving }) => isLeaving === true)];
        }).length;
        const wrong = [...unexplained(plan), ...misplaced(cluster, plan, was)];
        expect({ after: i, wrong }).toEqual({ after: i, wrong: [] });
      }
      for (const id of machines) join(cluster, id);
      cluster.maintenance.clear();
      cluster.moves = null;
      cluster.settle(30);
    }),
    { numRuns: 150 },
  );
  expect(moves).toBeGreaterThan(20);
});

test('a unit that is up with a port it had before keeps it', async () => {
  const few = { units: names.slice(0, 3), fleets: ['', 'Ports=80', 'Ports=81'], machines: ['m1'] };
  const types: Step['type'][] = [
    'submit',
    'upgrade',
    'report',
    'reportAll',
    'bringFile',
    'destroy',
  ];
  const happening = stepsOf(few).filter(({ type }) => types.includes(type));
  let ports = 0;
  await fc.assert(
    fc.property(fc.array(happening, { minLength: 10, maxLength: 40, size: 'max' }), (steps) => {
      const cluster = new PlannedCluster();
      join(cluster, 'm1');
      for (const [i, one] of steps.entries()) {
        if (one.type !== 'plan') applyEvent(cluster, one);
        const before = new Map([...cluster.assignments].map(([name, of]) => [name, new Map(of)]));
        const plan = cluster.applyPlan(false);
        ports += plan.changes.filter(({ withdraw }) =>
          withdraw.some(({ reason }) => reason.startsWith('Ports=')),
        ).length;
        const wrong = evictedFromPort(cluster, plan, before);
        expect({ after: i, wrong }).toEqual({ after: i, wrong: [] });
      }
    }),
    { numRuns: 100 },
  );
  expect(ports).toBeGreaterThan(20);
});

const plan: Step = { type: 'plan', mayDeclareAbsent: false };
const web = 'Ports=80\nMemoryReservation=2G';

/** The unit that keeps the port is settled only when the other one has left. */
const aPortAskedForTwice: Step[] = [
  { type: 'join', machine: 'm1', zone: 'z1', isAway: false },
  { type: 'submit', unit: 'b.service', fleet: '' },
  { type: 'submit', unit: 'a.service', fleet: web },
  plan,
  { type: 'submit', unit: 'b.service', fleet: web },
  plan,
  plan,
];

/** The reported states decide which unit has to leave. */
const aPortGivenTwice: Step[] = [
  { type: 'join', machine: 'm1', zone: 'z1', isAway: false },
  { type: 'submit', unit: 'a.service', fleet: '' },
  { type: 'submit', unit: 'b.service', fleet: '' },
  plan,
  { type: 'upgrade', machine: 'm1', unit: 'a.service', fleet: 'Ports=80' },
  { type: 'upgrade', machine: 'm1', unit: 'b.service', fleet: 'Ports=80' },
  plan,
  { type: 'report', unit: 'b.service', machine: 'm1', activeState: 'active', ran: null },
  plan,
];

/** If neither unit is up, the older one stays, even if it was the last to want the port. */
const aPortForTheOlder: Step[] = [
  { type: 'join', machine: 'm1', zone: 'z1', isAway: false },
  { type: 'submit', unit: 'a.service', fleet: '' },
  { type: 'submit', unit: 'b.service', fleet: 'Ports=80' },
  plan,
  { type: 'report', unit: 'a.service', machine: 'm1', activeState: 'failed', ran: null },
  { type: 'report', unit: 'b.service', machine: 'm1', activeState: 'failed', ran: null },
  plan,
  { type: 'submit', unit: 'a.service', fleet: 'Ports=80' },
  plan,
];

const twoMachines: Step[] = ['m1', 'm2'].map((id) => {
  return { type: 'join', machine: id, zone: 'z1', isAway: false };
});

/** Only the file that a unit still runs with makes its machine the fuller one. */
const lessThanItRunsWith: Step[] = [
  ...twoMachines,
  { type: 'submit', unit: 'a.service', fleet: 'MemoryReservation=2G' },
  plan,
  { type: 'submit', unit: 'b.service', fleet: '' },
  { type: 'submit', unit: 'w@1.service', fleet: '' },
  plan,
  { type: 'submit', unit: 'a.service', fleet: '' },
  plan,
];

/** The unit leaves, and uses resources of the old machine until it has ended there. */
const leavesAFullerMachine: Step[] = [
  ...twoMachines,
  { type: 'submit', unit: 'a.service', fleet: 'MemoryReservation=2G' },
  plan,
  { type: 'submit', unit: 'b.service', fleet: '' },
  { type: 'reportAll' },
  plan,
  { type: 'submit', unit: 'a.service', fleet: 'MachineID=m2\nMemoryReservation=2G' },
  plan,
  { type: 'report', unit: 'a.service', machine: 'm1', activeState: null, ran: null },
  plan,
];

test('an incremental model equals one built from scratch, even after planning with it', async () => {
  await fc.assert(
    fc.property(fc.array(step, { minLength: 10, maxLength: 60, size: 'max' }), (steps) => {
      const cluster = new PlannedCluster();
      const planner = new Planner(new ChangeFinder(() => cluster.snapshot()), new Map());
      for (const [i, one] of steps.entries()) {
        if (one.type !== 'plan') {
          applyEvent(cluster, one);
          continue;
        }
        const model = planner.read();
        const fresh = comparable(buildModel(cluster.snapshot(), new Map()));
        expect({ after: i, model: comparable(model) }).toEqual({ after: i, model: fresh });
        planner.plan(model, {
          now: cluster.now,
          absentSince: new Map([...model.absent].map((id) => [id, 0])),
          certainAfterMs: 10_000,
          relocations: cluster.relocations,
          observedConditions: cluster.observedConditions,
        });
        expect({ planned: i, model: comparable(model) }).toEqual({ planned: i, model: fresh });
        // This also compares the plan with one from scratch.
        cluster.applyPlan(one.mayDeclareAbsent);
      }
    }),
    {
      numRuns: 100,
      examples: [
        [aPortAskedForTwice],
        [aPortGivenTwice],
        [aPortForTheOlder],
        [lessThanItRunsWith],
        [leavesAFullerMachine],
      ],
    },
  );
});

test('the incremental model predicts the same refusals as a preview, and stays as it was', async () => {
  await fc.assert(
    fc.property(fc.array(step, { minLength: 10, maxLength: 60, size: 'max' }), (steps) => {
      const cluster = new PlannedCluster();
      const finder = new ChangeFinder(() => cluster.snapshot());
      const models = new ExplainerModels(() => finder.changed());
      for (const one of steps) {
        if (one.type !== 'plan') {
          applyEvent(cluster, one);
          continue;
        }
        const snapshot = cluster.snapshot();
        const request = { units: [...snapshot.units.values()], files: new Map(), destroyed: [] };
        const [found, previewed] = [
          explainWhenSettled(models, snapshot, [...snapshot.units.keys()]),
          previewPlacements(snapshot, request, new Map()).units,
        ].map((units) => units.filter(({ status }) => status !== 'placed'));
        expect(found).toEqual(previewed);
        const fresh = comparable(buildModel(snapshot, new Map()));
        expect(models.use(snapshot, comparable)).toEqual(fresh);
        cluster.applyPlan(one.mayDeclareAbsent);
      }
    }),
    { numRuns: 100 },
  );
});

/** The best machine for a unit, found by checking all of them. */
function bestOfAll(model: Model, name: string): Host | null {
  const spec = model.specs.get(name);
  if (spec === undefined) throw new Error(`${name} cannot be read`);
  const able = model.schedulable.filter((host) => rejectionReason(model, spec, host) === null);
  const { of } = scorerFor(model, { unit: spec });
  return able.map(of).sort(compareScores)[0]?.host ?? null;
}

// Without units that are placed together with others, because these choose a machine for the whole
// group.
const singleFleet = fc.constantFrom(...fleets.filter((f) => !/Global|Replaces|Of=w@/.test(f)));
const anyZone = fc.record({ zone, gibibytes: fc.integer({ min: 2, max: 8 }) });

test('a new unit goes to the best machine, although only a few are checked', async () => {
  let refused = 0;
  await fc.assert(
    fc.property(
      fc.array(anyZone, { minLength: 1, maxLength: 12, size: 'max' }),
      fc.array(singleFleet, { minLength: 1, maxLength: 25, size: 'max' }),
      fc.boolean(),
      (zones, asked, isPacked) => {
        const cluster = new PlannedCluster();
        for (const [i, { zone: of, gibibytes }] of zones.entries()) {
          cluster.machine(`m${i}`, { zone: of });
          cluster.capacity(`m${i}`, { memoryBytes: gibibytes * G });
        }
        applyEvent(cluster, { type: 'pack', isPacked });
        const pool = ['a.service', 'b.service', ...asked.map((_, i) => `w@${i}.service`)];
        for (const [i, fleet] of asked.entries()) {
          const name = pool[i] ?? '';
          if (!isAccepted(name, fleet) || (i < 2 && fleet.includes('MachineOf'))) continue;
          cluster.unit(name, fleet);
          const best = bestOfAll(buildModel(cluster.snapshot(), new Map()), name);
          if (best === null) refused += 1;
          cluster.applyPlan();
          expect({ name, is: cluster.where()[name] }).toEqual({
            name,
            is: best ? [best.id] : undefined,
          });
        }
      },
    ),
    { numRuns: 80 },
  );
  expect(refused).toBeGreaterThan(30);
});

test('a unit is read again when its missing file is back', () => {
  const cluster = new PlannedCluster().machine('m1').unit('a.service');
  const text = '[Service]\nExecStart=/bin/true\n';
  const hash = hashUnitFile(parseUnitFile(text));
  cluster.files.delete(hash);
  expect(cluster.applyPlan().unplaced).toHaveLength(1);
  cluster.files.set(hash, text);
  expect(cluster.applyPlan().unplaced).toEqual([]);
  expect(cluster.where()).toEqual({ 'a.service': ['m1'] });
});
