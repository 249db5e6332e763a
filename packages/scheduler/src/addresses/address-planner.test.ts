import type { UnitAddressesWrite } from '@muster/core/interfaces/leadership';
import { buildHostNameTable } from '@muster/core/names/name-table';
import * as fc from 'fast-check';
import { Planner } from '../planner/planner.ts';
import { ChangeFinder } from '../testing/change-finder.ts';
import { MovingCluster } from '../testing/moving-cluster.ts';
import { PlannedCluster } from '../testing/planned-cluster.ts';

const db = 'db.service';
const machines = ['m1', 'm2', 'm3'];

class NamedCluster {
  readonly cluster = new PlannedCluster();
  readonly world = new MovingCluster(this.cluster);
  #planner: Planner | null = null;

  constructor(units: Readonly<Record<string, string>>) {
    for (const id of machines) this.join(id);
    for (const [name, fleet] of Object.entries(units)) this.cluster.unit(name, fleet);
    this.finish();
  }

  join(id: string, address: string | null = `10.0.0.${id.slice(1)}`): void {
    const machine = this.cluster.machine(id).machines.get(id);
    if (machine !== undefined) this.cluster.machines.set(id, { ...machine, address });
  }

  changeLeader(): void {
    this.#planner = null;
  }

  changes(haveAbsentFailed = true): UnitAddressesWrite[] {
    const { cluster } = this;
    this.#planner ??= new Planner(new ChangeFinder(() => cluster.snapshot()), new Map());
    const model = this.#planner.read();
    const failed = new Map(haveAbsentFailed ? [...model.absent].map((id) => [id, 0]) : []);
    return this.#planner.addresses.plan(model, cluster.plan(haveAbsentFailed), failed);
  }

  write(): void {
    const { addresses } = this.cluster;
    for (const { unit, put, remove } of this.changes()) {
      const stored = new Map(addresses.get(unit));
      for (const address of put)
        stored.set(address.machine, { ...address, modRevision: this.cluster.revision++ });
      for (const machine of remove) stored.delete(machine);
      if (stored.size === 0) addresses.delete(unit);
      else addresses.set(unit, stored);
    }
  }

  /** Runs until all is at rest. @returns the answers for db.muster, as they follow each other */
  finish(): string[] {
    const answers: string[] = [];
    this.world.finish(() => {
      this.write();
      if (answers.at(-1) !== this.lookUp('db')) answers.push(this.lookUp('db'));
    });
    return answers;
  }

  /** Returns machines, in parentheses if the copy is not up. */
  lookUp(label: string): string {
    const all = [...this.cluster.addresses.values()].flatMap((stored) => [...stored.values()]);
    return buildHostNameTable(all)
      .filter(({ name }) => name === `${label}.muster`)
      .map(({ address: { machine, isUp } }) => (isUp ? machine : `(${machine})`))
      .sort()
      .join(' ');
  }
}

function handOver({ cluster, world }: NamedCluster): PlannedCluster {
  cluster.drain('m1');
  world.lead();
  world.lead();
  return cluster;
}

test.each<[string, string, (named: NamedCluster) => unknown]>([
  ['is active', 'm1', () => undefined],
  ['reloads', 'm1', (n) => n.cluster.state(db, 'm1', 'reloading')],
  ['starts', '(m1)', (n) => n.cluster.state(db, 'm1', 'activating')],
  ['is being stopped', '(m1)', (n) => n.cluster.state(db, 'm1', 'deactivating')],
  ['has failed', '(m1)', (n) => n.cluster.state(db, 'm1', 'failed')],
  [
    'was active in an earlier boot',
    '(m1)',
    (n) => n.cluster.state(db, 'm1', 'active', { bootId: 'old' }),
  ],
  [
    'gets a change that needs no restart',
    'm1',
    (n) => n.cluster.unit(db, 'Ports=5432\nMinReadySec=1').applyPlan(),
  ],
  ['has lost its machine', '(m1)', (n) => n.cluster.lose('m1')],
  ['fails over', '(m2)', (n) => n.cluster.lose('m1').applyPlan()],
  ['moves, and starts on the new machine', 'm1', (n) => handOver(n).state(db, 'm2', 'activating')],
  ['moves, and is up on both machines', 'm2', (n) => handOver(n).state(db, 'm2', 'active')],
  ['moves, and is up on neither', '(m2)', (n) => handOver(n).state(db, 'm1', 'failed')],
  ['moves, and loses both machines', '(m1)', (n) => handOver(n).lose('m1').lose('m2')],
  ['has an unreadable file', 'm1', (n) => n.cluster.files.clear()],
  ['is destroyed', '', (n) => n.cluster.units.delete(db)],
  ['is unloaded', '', (n) => n.cluster.unit(db, 'Ports=5432', 'inactive')],
  [
    'listens only on the loopback',
    '',
    (n) => n.cluster.unit(db, 'Ports=127.0.0.1:5432').applyPlan(),
  ],
  ['is on a machine without an address', '', (n) => n.join('m1', null)],
])('a unit that %s is found at "%s"', (_, expected, change) => {
  const named = new NamedCluster({ [db]: 'Ports=5432' });
  change(named);
  named.write();
  expect(named.lookUp('db')).toBe(expected);
  expect(named.changes()).toEqual([]);
});

test.each([
  ['keep', ['m1', 'm2']],
  ['stop', ['m1', '(m1)', '(m2)', 'm2']],
])('the name is known throughout a drain with OnPartition=%s', (value, answers) => {
  const named = new NamedCluster({ [db]: `Ports=5432\nOnPartition=${value}` });
  named.cluster.drain('m1');
  expect(named.finish()).toEqual(answers);
});

test('a unit that no machine takes any more loses its name when it has ended', () => {
  const named = new NamedCluster({ [db]: 'Ports=5432' });
  named.cluster.unit(db, 'Ports=5432\nMachineMetadata=zone=none');
  expect(named.finish()).toEqual(['(m1)', '']);
});

test('the old copy runs for 6 s after the address of the new one is stored', () => {
  const named = new NamedCluster({ [db]: 'Ports=5432' });
  const cluster = handOver(named).state(db, 'm2', 'active');
  cluster.applyPlan();
  cluster.now = 60_000;
  named.write();
  // The move frees its slot when the copy is warm.
  expect(cluster.applyPlan()).toMatchObject({ changes: [], wakeAt: 62_000 });
  cluster.now = 65_999;
  expect(cluster.applyPlan()).toMatchObject({ changes: [], wakeAt: 66_000 });
  cluster.now = 66_000;
  cluster.applyPlan();
  expect(cluster.where()).toEqual({ [db]: ['m2'] });
});

test('no address changes when all leases end, until the machines count as failed', () => {
  const named = new NamedCluster({ [db]: 'Ports=5432\nGlobal=true' });
  for (const id of machines) named.cluster.lose(id);
  named.changeLeader();
  expect(named.changes(false)).toEqual([]);
  named.write();
  expect(named.lookUp('db')).toBe('(m1) (m2) (m3)');
});

test('a new IP address is written, and again if that fails', () => {
  const named = new NamedCluster({ [db]: 'Ports=5432', 'plain.service': 'MachineID=m1' });
  named.join('m1', '10.9.9.9');
  const ports = [{ port: 5432, protocol: 'tcp' }];
  const put = [{ unit: db, machine: 'm1', ip: '10.9.9.9', hostname: 'm1', ports, isUp: true }];
  for (let i = 0; i < 2; i += 1) expect(named.changes()).toEqual([{ unit: db, put, remove: [] }]);
});

/** The rules of docs/guides/networking.md, from assignments and states alone. */
function modelOf({ units, assignments, states }: PlannedCluster, label: string) {
  const names = [...units.keys()].filter((name) => name.startsWith(label));
  const copies = (name: string, role: string): string[] =>
    [...(assignments.get(name)?.values() ?? [])]
      .filter((copy) => copy.role === role && copy.isLeaving !== true)
      .map(({ machine }) => machine);
  const active = (name: string, role: string): string[] =>
    copies(name, role).filter((id) => states.get(name)?.get(id)?.activeState === 'active');
  return {
    up: names
      .flatMap((name) => active(name, active(name, 'holder').length > 0 ? 'holder' : 'released'))
      .sort(),
    placed: names.flatMap((name) => copies(name, 'holder')),
  };
}

test('after any events, the names are those of a simple model', async () => {
  const files = {
    [db]: 'Ports=5432\nOnPartition=stop',
    'web@1.service': 'Ports=81',
    'web@2.service': 'Ports=82',
    'proxy.service': 'Ports=443\nGlobal=true',
  };
  const events: Record<
    string,
    (n: NamedCluster, machine: string, unit: [string, string]) => unknown
  > = {
    lead: (n) => [n.world.lead(), n.world.lead()],
    act: (n, id) => n.cluster.machines.has(id) && n.world.act(id),
    wait: (n) => (n.cluster.now += 10_000),
    lose: (n, id) => n.cluster.lose(id),
    join: (n, id) => n.join(id),
    drain: (n, id) => n.cluster.drain(id),
    uncordon: (n) => n.cluster.maintenance.clear(),
    fail: (n, id, [name]) =>
      n.cluster.states.get(name)?.has(id) === true && n.cluster.state(name, id, 'failed'),
    destroy: (n, _, [name]) => n.cluster.units.delete(name),
    submit: (n, _, [name, fleet]) => n.cluster.unit(name, fleet),
    elect: (n) => n.changeLeader(),
    damage: (n, _, [name]) => n.cluster.addresses.delete(name),
  };
  const step = fc.tuple(
    fc.constantFrom(...Object.keys(events), 'lead', 'lead', 'act', 'act'),
    fc.constantFrom(...machines),
    fc.constantFrom(...Object.entries(files)),
  );
  const holds = fc.property(fc.array(step, { minLength: 20, maxLength: 40 }), (steps) => {
    const named = new NamedCluster(files);
    for (const [event, machine, unit] of steps) {
      events[event]?.(named, machine, unit);
      named.write();
      for (const label of ['db', 'web', 'proxy']) {
        const { up, placed } = modelOf(named.cluster, label);
        const found = named.lookUp(label).split(' ');
        const fallback = up.length > 0 ? [] : placed.filter((id) => named.cluster.machines.has(id));
        expect(found.filter((each) => machines.includes(each))).toEqual(up);
        expect(found).toEqual(expect.arrayContaining(fallback.map((id) => `(${id})`)));
      }
    }
    named.changeLeader();
    expect(named.changes()).toEqual([]);
  });
  await fc.assert(holds, { seed: 20, numRuns: 30 });
});
