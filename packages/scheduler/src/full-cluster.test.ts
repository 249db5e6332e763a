import type { Host } from './hosts/host.ts';
import { buildModel } from './planner/incremental-model.ts';
import { Planner } from './planner/planner.ts';
import type { Plan } from './placement/plan.ts';
import { ChangeFinder } from './testing/change-finder.ts';
import { PlannedCluster } from './testing/planned-cluster.ts';

const G = 2 ** 30;
const machines = Array.from({ length: 40 }, (_, i) => `m${i + 10}`);
const waiting = Array.from({ length: 200 }, (_, i) => `w${i}.service`);

/**
 * Machines with one gibibyte each, and on each a unit that reserves all of it. Other units wait.
 */
function fullCluster(fleet: string): PlannedCluster {
  const cluster = new PlannedCluster();
  for (const id of machines) {
    cluster.machine(id).capacity(id, { memoryBytes: G });
    cluster.unit(`on-${id}.service`, `MachineID=${id}\nMemoryReservation=1G`);
  }
  cluster.settle();
  for (const name of waiting) cluster.unit(name, fleet);
  return cluster;
}

/** Makes plans, and counts how often they read the resources of a machine. */
class Counter {
  reads = 0;
  readonly #cluster: PlannedCluster;
  readonly #planner: Planner;
  readonly #counted = new Set<Host>();

  constructor(cluster: PlannedCluster) {
    this.#cluster = cluster;
    this.#planner = new Planner(new ChangeFinder(() => cluster.snapshot()), new Map());
  }

  plan(): Plan {
    const model = this.#planner.read();
    for (const host of model.hosts.values()) this.#count(host);
    this.reads = 0;
    const { now } = this.#cluster;
    const absentSince = new Map([...model.absent].map((id) => [id, 0]));
    return this.#planner.plan(model, { now, absentSince, certainAfterMs: 0, maxReasons: 3 });
  }

  #count(host: Host): void {
    if (this.#counted.has(host)) return;
    this.#counted.add(host);
    const { hostResources } = host;
    Object.defineProperty(host, 'hostResources', {
      get: () => {
        this.reads += 1;
        return hostResources;
      },
    });
  }
}

test.each([
  ['with the same needs', 'MemoryReservation=1G'],
  ['that conflict with each other', 'MemoryReservation=1G\nConflicts=w*.service'],
  ['that need more than any machine has', 'CPUReservation=2'],
])('units %s are checked once against each full machine', (_, fleet) => {
  const cluster = fullCluster(fleet);
  const counter = new Counter(cluster);
  for (let i = 0; i < 2; i += 1) {
    const { changes, unplaced } = counter.plan();
    expect({ changes, unplaced: unplaced.length }).toEqual({ changes: [], unplaced: 200 });
    // More are allowed for the reasons that are reported for some of the units.
    const most = i === 0 ? machines.length + 700 : 700;
    expect(counter.reads).toBeLessThanOrEqual(most);
    expect(counter.reads).toBeGreaterThanOrEqual(i === 0 ? machines.length : 0);
  }
});

test('a waiting unit gets freed resources, and the others are not checked again', () => {
  const cluster = fullCluster('MemoryReservation=1G');
  const counter = new Counter(cluster);
  counter.plan();
  cluster.units.delete('on-m17.service');
  cluster.write(counter.plan().changes);
  cluster.report();
  const { changes, unplaced } = counter.plan();
  expect(changes.map(({ unit, assign }) => [unit, assign[0]?.machine])).toEqual([
    ['w0.service', 'm17'],
  ]);
  expect(unplaced).toHaveLength(waiting.length - 1);
  expect(counter.reads).toBeLessThanOrEqual(20);
});

test('units of failed machines are checked only once against each full machine, too', () => {
  const cluster = new PlannedCluster();
  for (const id of machines.slice(0, 20)) {
    cluster.machine(id).capacity(id, { memoryBytes: G });
    cluster.unit(`on-${id}.service`, 'MemoryReservation=1G');
  }
  cluster.settle();
  for (const id of machines.slice(0, 10)) cluster.lose(id);
  const counter = new Counter(cluster);
  counter.plan();
  const { changes, unplaced } = counter.plan();
  expect({ changes, unplaced: unplaced.length }).toEqual({ changes: [], unplaced: 10 });
  expect(counter.reads).toBe(0);
});

test('a machine that is full only because of a unit can take that unit', () => {
  const cluster = new PlannedCluster().machine('m1').capacity('m1', { memoryBytes: G });
  cluster.unit('a.service', 'MemoryReservation=1G').settle();
  cluster.unit('b.service', 'MemoryReservation=1G').settle();
  // The unit has ended there and may be started again, although a similar unit was refused.
  const byMachine = cluster.assignments.get('a.service');
  const stored = byMachine?.get('m1');
  if (stored !== undefined) byMachine?.set('m1', { ...stored, isLeaving: true });
  cluster.state('a.service', 'm1', 'inactive');
  cluster.applyPlan();
  expect(cluster.where()).toEqual({ 'a.service': ['m1'] });
});

test('a machine that is full only because of a released copy takes the unit back', () => {
  const cluster = new PlannedCluster();
  const join = (id: string): unknown => cluster.machine(id).capacity(id, { memoryBytes: G });
  join('m1');
  cluster.unit('a.service', 'MemoryReservation=1G', 'inactive');
  cluster.unit('b.service', 'MemoryReservation=1G').settle();
  join('m2');
  cluster.lose('m1').applyPlan();
  join('m1');
  cluster.state('b.service', 'm1', 'active').applyPlan();
  expect(cluster.where()).toEqual({ 'b.service': ['m1:released', 'm2'] });
  cluster.lose('m2').unit('a.service', 'MemoryReservation=1G').applyPlan();
  expect(cluster.where()).toEqual({ 'b.service': ['m1', 'm2:released'] });
});

test('the port of a socket is taken for all units but the service that it starts', () => {
  const cluster = new PlannedCluster().machine('m1');
  cluster.file('web.socket', '[Socket]\nListenStream=80\n').settle();
  cluster.unit('api.service', 'Ports=80').unit('web.service', 'Ports=80');
  cluster.settle();
  expect(cluster.where()).toEqual({ 'web.socket': ['m1'], 'web.service': ['m1'] });
});

test('units with the same needs share one list of reasons', () => {
  const model = buildModel(fullCluster('MemoryReservation=1G').snapshot(), new Map());
  const planner = new Planner(
    {
      snapshot: () => model.snapshot,
      changed: () => {
        throw new Error('it is not read');
      },
    },
    new Map(),
  );
  const { unplaced } = planner.plan(model, {
    now: 0,
    absentSince: new Map(),
    certainAfterMs: 0,
  });
  // The first unit may have a list of its own.
  expect(new Set(unplaced.map((each) => each.machines)).size).toBeLessThanOrEqual(2);
  expect(unplaced[7]?.machines).toHaveLength(machines.length);
  expect(unplaced[7]?.machines[2]).toEqual({
    scarce: 'MemoryReservation=1G',
    machine: 'm12',
    reason: 'MemoryReservation=1G wants 1G of memory, the machine has 0 of 1G left',
  });
});
