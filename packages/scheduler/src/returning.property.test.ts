// suite: nightly
import * as fc from 'fast-check';
import { PlannedCluster } from './testing/planned-cluster.ts';

const machines = ['m1', 'm2', 'm3', 'm4'];
/** unit → its options in `[X-Fleet]`. */
const units = new Map([
  ['a.service', ''],
  ['b.service', 'MachineMetadata=disk=ssd'],
  ['c.service', 'Conflicts=a.service'],
  ['global.service', 'Global=true'],
  ['pinned.service', 'MachineID=m1'],
]);
const disks: Readonly<Record<string, string>> = { m1: 'ssd', m2: 'ssd', m3: 'hdd', m4: 'hdd' };
const movable = ['a.service', 'b.service', 'c.service'];

type Activity = 'activating' | 'active' | 'failed';

/** What really runs, including machines that are cut off. */
class World {
  readonly cluster = new PlannedCluster();
  /** machine → unit → its state there. */
  readonly copies = new Map(machines.map((id) => [id, new Map<string, Activity>()]));

  constructor(fleets: ReadonlyMap<string, string>) {
    for (const id of machines) this.#join(id);
    for (const [unit, fleet] of fleets) this.cluster.unit(unit, fleet);
    for (let i = 0; i < 3; i += 1) {
      this.cluster.applyPlan();
      for (const id of machines) this.act(id, 'active');
    }
  }

  #join(id: string): void {
    this.cluster.machine(id, { disk: disks[id] ?? '' });
  }

  #on(id: string): Map<string, Activity> {
    const copies = this.copies.get(id);
    if (copies === undefined) throw new Error(`there is no ${id}`);
    return copies;
  }

  /** The machine is cut off: its units run on, but it reports nothing. */
  vanish(id: string): void {
    this.cluster.lose(id);
  }

  back(id: string): void {
    if (!this.cluster.machines.has(id)) this.#join(id);
  }

  reboot(id: string): void {
    this.#on(id).clear();
    this.cluster.lose(id).reboot(id);
    this.#join(id);
  }

  /**
   * The agent carries out its assignments and reports the states. @param outcome - of units that
   * are starting
   */
  act(id: string, outcome: Activity): void {
    if (!this.cluster.machines.has(id)) return;
    const copies = this.#on(id);
    for (const unit of units.keys()) {
      const role = this.cluster.assignments.get(unit)?.get(id)?.role;
      const copy = copies.get(unit);
      if (role === undefined) {
        copies.delete(unit);
        this.cluster.states.get(unit)?.delete(id);
        continue;
      }
      if (copy === 'activating') copies.set(unit, outcome);
      else if (role === 'holder' && copy === undefined) copies.set(unit, 'activating');
      this.cluster.state(unit, id, copies.get(unit) ?? 'inactive');
    }
  }

  /** A running unit fails. If the machine is present, its agent reports that at once. */
  crash(id: string, unit: string): void {
    if (!this.#on(id).has(unit)) return;
    this.#on(id).set(unit, 'failed');
    const isAssigned = this.cluster.assignments.get(unit)?.has(id) === true;
    if (this.cluster.machines.has(id) && isAssigned) this.cluster.state(unit, id, 'failed');
  }

  active(unit: string): string[] {
    return machines.filter((id) => this.#on(id).get(unit) === 'active');
  }
}

const machine = fc.constantFrom(...machines);
const step = fc.oneof(
  fc.record({ type: fc.constant('vanish' as const), machine }),
  fc.record({ type: fc.constant('back' as const), machine }),
  fc.record({ type: fc.constant('reboot' as const), machine }),
  fc.record({
    type: fc.constant('act' as const),
    machine,
    outcome: fc.constantFrom<Activity>('activating', 'active', 'active', 'failed'),
  }),
  fc.record({
    type: fc.constant('crash' as const),
    machine,
    unit: fc.constantFrom(...units.keys()),
  }),
  fc.record({ type: fc.constant('plan' as const), mayDeclareAbsent: fc.boolean() }),
);
type Step = typeof step extends fc.Arbitrary<infer T> ? T : never;

/** Applies a step. @returns one sentence for each violation */
function apply(world: World, one: Step): string[] {
  switch (one.type) {
    case 'vanish':
      world.vanish(one.machine);
      return [];
    case 'back':
      world.back(one.machine);
      return [];
    case 'reboot':
      world.reboot(one.machine);
      return [];
    case 'act':
      world.act(one.machine, one.outcome);
      return [];
    case 'crash':
      world.crash(one.machine, one.unit);
      return [];
    case 'plan':
      return plan(world, one.mayDeclareAbsent);
  }
}

function plan(world: World, mayDeclareAbsent: boolean): string[] {
  world.cluster.now += 1_000;
  const { changes } = world.cluster.applyPlan(mayDeclareAbsent);
  const wrong: string[] = [];
  for (const { unit, withdraw } of changes) {
    for (const { machine: id, reason } of withdraw) {
      const others = world.active(unit).filter((other) => other !== id);
      const wasActive = world.active(unit).includes(id);
      const holders = [...(world.cluster.assignments.get(unit)?.values() ?? [])].filter(
        ({ role }) => role === 'holder',
      );
      const isReplaced = holders.some((holder) => others.includes(holder.machine));
      if (!movable.includes(unit)) wrong.push(`${unit} was withdrawn from ${id}: ${reason}`);
      if (wasActive && !isReplaced) {
        wrong.push(`${unit} was withdrawn from ${id}, where it was active: ${reason}`);
      }
    }
  }
  for (const unit of movable) {
    const records = [...(world.cluster.assignments.get(unit)?.values() ?? [])];
    const holders = records.filter(({ role }) => role === 'holder').length;
    if (holders > 1) wrong.push(`${unit} has ${holders} holders`);
    if (records.length === 0 && world.active(unit).length > 0) {
      wrong.push(`${unit} runs on ${world.active(unit).join()} and has no record`);
    }
  }
  return wrong;
}

/** Without conflicts, because they make units leave for reasons that this test is not about. */
const withoutConflicts = new Map([...units, ['c.service', '']]);

test('each unit has one holder, and a running copy is given up only when another one runs', async () => {
  await fc.assert(
    fc.property(fc.array(step, { minLength: 5, maxLength: 60 }), (steps) => {
      const world = new World(withoutConflicts);
      for (const [i, one] of steps.entries()) {
        expect({ after: i, wrong: apply(world, one) }).toEqual({ after: i, wrong: [] });
      }
    }),
    { numRuns: 500 },
  );
});

test('when all machines are back, exactly one copy of each unit is left', async () => {
  await fc.assert(
    fc.property(fc.array(step, { minLength: 5, maxLength: 60 }), (steps) => {
      const world = new World(units);
      for (const one of steps) apply(world, one);
      for (let i = 0; i < 8; i += 1) {
        world.cluster.now += 2_000;
        for (const id of machines) {
          world.back(id);
          // The failed units are repaired.
          for (const unit of units.keys()) {
            if (world.copies.get(id)?.get(unit) === 'failed') world.copies.get(id)?.delete(unit);
          }
          world.act(id, 'active');
        }
        world.cluster.applyPlan();
      }
      const left = Object.fromEntries(
        [...units.keys()].map((unit) => [unit, world.active(unit).length]),
      );
      expect(left).toEqual({
        'a.service': 1,
        'b.service': 1,
        'c.service': 1,
        'global.service': 4,
        'pinned.service': 1,
      });
      expect(world.cluster.plan().changes).toEqual([]);
    }),
    { numRuns: 300 },
  );
});
