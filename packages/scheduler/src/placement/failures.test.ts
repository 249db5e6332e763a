// suite: lab
import * as fc from 'fast-check';
import type { RescheduleHistory } from '@muster/core/model/assignment';
import type { UnitState } from '@muster/core/model/unit-state';
import type { Plan } from './plan.ts';
import { PlannedCluster as Cluster } from '../testing/planned-cluster.ts';

const name = 'a.service';
const onFailure = 'Reschedule=on-failure\nRescheduleDelaySec=10s\nRescheduleMaxDelaySec=35s\n';
const missing: Partial<UnitState> = {
  result: 'exit-code',
  exit: { code: 'exited', status: 203 },
};

const three = (): Cluster => new Cluster().machine('m1').machine('m2').machine('m3');

/** A unit that has just been assigned to m1. */
function placed(fleet = onFailure): Cluster {
  const cluster = three().unit(name, fleet);
  cluster.applyPlan();
  return cluster;
}

function where(cluster: Cluster): string {
  return cluster.where()[name]?.join(' ') ?? 'nowhere';
}

function failures(cluster: Cluster): RescheduleHistory | undefined {
  return cluster.placements.get(name)?.failures;
}

/** The unit fails, and time passes until it has to leave. @returns ms; null: it stays for a day */
function fail(cluster: Cluster, how = missing): number | null {
  const machine = where(cluster);
  cluster.state(name, machine, 'failed', how);
  const { wakeAt, changes } = cluster.applyPlan();
  expect(changes).toEqual([]);
  const waited = wakeAt === null ? null : wakeAt - cluster.now;
  cluster.now += waited === null ? 24 * 3_600_000 : waited - 1;
  expect(cluster.applyPlan().changes).toEqual([]);
  if (waited === null) return null;
  cluster.now += 1;
  const moved = cluster.applyPlan();
  expect(moved.changes).toHaveLength(1);
  expect(where(cluster)).toBe('nowhere');
  return waited;
}

/** The machine has stopped the unit. @returns the plan that places it again */
function ended(cluster: Cluster): Plan {
  expect(cluster.applyPlan().changes).toEqual([]);
  cluster.states.delete(name);
  return cluster.applyPlan();
}

test('a failed unit is stopped first and then tried on another machine', () => {
  const cluster = placed();
  expect(fail(cluster)).toBe(10_000);
  expect(failures(cluster)).toMatchObject({ attempts: 1, machines: ['m1'] });
  const [change] = ended(cluster).changes;
  expect(change?.assign).toMatchObject([
    { machine: 'm2', role: 'holder', reason: 'it failed on m1: 203/EXEC; attempt 1 of 5' },
  ]);
  expect(failures(cluster)).toMatchObject({ attempts: 1, machines: ['m1'] });
});

test('delays double up to the maximum, and the number of attempts is limited', () => {
  const cluster = placed(`${onFailure}RescheduleLimit=4\n`);
  const waits: (number | null)[] = [];
  const machines: string[] = [];
  for (let i = 0; i < 5; i += 1) {
    waits.push(fail(cluster));
    if (where(cluster) === 'nowhere') ended(cluster);
    machines.push(where(cluster));
  }
  expect(waits).toEqual([10_000, 20_000, 35_000, 35_000, null]);
  // First the machines on which it has not failed yet, then the one where it failed the longest
  // time ago.
  expect(machines).toEqual(['m2', 'm3', 'm1', 'm2', 'm2']);
  expect(cluster.applyPlan().exhausted).toEqual([{ unit: name, machine: 'm2' }]);
});

test('a unit that no other machine can take is started again where it failed', () => {
  const cluster = three().unit('peer.service').unit(name, `MachineOf=peer.service\n${onFailure}`);
  cluster.applyPlan();
  const pin = where(cluster);
  fail(cluster);
  ended(cluster);
  expect(where(cluster)).toBe(pin);
  expect(failures(cluster)).toMatchObject({ attempts: 1, machines: [pin] });
});

test('its followers move with it', () => {
  const cluster = placed().unit('with.service', `MachineOf=${name}`);
  cluster.settle();
  expect(cluster.where()['with.service']).toEqual(['m1']);
  fail(cluster);
  ended(cluster);
  cluster.settle();
  expect(cluster.where()).toEqual({ [name]: ['m2'], 'with.service': ['m2'] });
});

test.each<[what: string, activeState: string, change: Partial<UnitState>]>([
  ['systemd has given up', 'failed', { result: 'start-limit-hit' }],
  ['the machine refuses the unit', 'inactive', { problem: 'this machine has a unit of its own' }],
  ['a required unit has failed', 'inactive', { result: 'dependency' }],
])('counts as failed: %s', (_, activeState, change) => {
  const cluster = placed().state(name, 'm1', activeState, change);
  expect(cluster.applyPlan().wakeAt).toBe(10_000);
});

test.each<[what: string, activeState: string, change: Partial<UnitState>]>([
  ['the unit is up', 'active', {}],
  ['systemd restarts the unit', 'activating', { subState: 'auto-restart', ...missing }],
  ['the unit has finished', 'inactive', { result: 'success' }],
  ['a condition was not met', 'inactive', { result: 'skipped' }],
  ['its job was cancelled', 'inactive', { result: 'canceled' }],
  ['it is not known how the unit ended', 'inactive', { result: 'unknown' }],
  ['the state answers an earlier assignment', 'failed', { ...missing, answers: 1 }],
])('does not count as failed: %s', (_, activeState, change) => {
  const cluster = placed().state(name, 'm1', activeState, change);
  expect(cluster.applyPlan().wakeAt).toBeNull();
  cluster.now += 24 * 3_600_000;
  expect(cluster.applyPlan().changes).toEqual([]);
});

test.each([
  ['it has no Reschedule=', 'Replaces=x.service'],
  ['it is global', `Global=true\n${onFailure}`],
  ['it is pinned', `MachineID=m1\n${onFailure}`],
  ['no attempt is allowed', `${onFailure}RescheduleLimit=0`],
])('a unit stays where it failed: %s', (_, fleet) => {
  const cluster = new Cluster().machine('m1').unit(name, fleet);
  cluster.applyPlan();
  expect(fail(cluster)).toBeNull();
  expect(where(cluster)).toBe('m1');
});

test('a failed unit stays where musterd was stopped', () => {
  const cluster = placed().machine('m1', {}, 5).state(name, 'm1', 'failed', missing);
  expect(cluster.applyPlan().wakeAt).toBeNull();
});

test('a new leader starts the delay again, but keeps the number of attempts', () => {
  const cluster = placed();
  fail(cluster);
  ended(cluster);
  cluster.state(name, where(cluster), 'failed', missing).applyPlan();
  cluster.now += 19_999;
  cluster.observedConditions = new Map();
  expect(cluster.applyPlan()).toMatchObject({ changes: [], wakeAt: cluster.now + 20_000 });
});

test('a new leader places a unit elsewhere even if it did not see the failure', () => {
  const cluster = placed();
  fail(cluster);
  cluster.observedConditions = new Map();
  cluster.relocations = new Map();
  const [change] = ended(cluster).changes;
  expect(change?.assign).toMatchObject([{ machine: 'm2', reason: 'it failed on m1' }]);
});

test('a failed machine does not count as a failure of the unit', () => {
  const cluster = placed();
  fail(cluster);
  ended(cluster);
  cluster.lose('m2').machine('m1');
  cluster.applyPlan();
  expect(cluster.where()[name]).toEqual(['m2:released', 'm3']);
  expect(failures(cluster)).toMatchObject({ attempts: 1, machines: ['m1'] });
});

test('failures are forgotten when a unit has been up for long enough', () => {
  const cluster = placed(`${onFailure}RescheduleResetSec=1min\n`);
  fail(cluster);
  ended(cluster);
  cluster.state(name, 'm2', 'active').applyPlan();
  cluster.now += 30_000;
  // The unit was down for a moment.
  cluster.state(name, 'm2', 'activating').applyPlan();
  cluster.state(name, 'm2', 'active');
  expect(cluster.applyPlan().wakeAt).toBe(cluster.now + 60_000);
  cluster.now += 60_000;
  expect(cluster.applyPlan().changes).toMatchObject([{ assign: [], withdraw: [] }]);
  expect(cluster.placements.get(name)).toMatchObject({ machines: [{ machine: 'm2' }] });
  expect(failures(cluster)).toBeUndefined();
  expect(cluster.applyPlan().changes).toEqual([]);
});

test.each<[what: string, change: (cluster: Cluster) => void]>([
  ['is restarted', (cluster) => cluster.request(name, { restarts: 1 })],
  [
    'is started again',
    (cluster) =>
      cluster.request(name, { restarts: 0, perMachine: { m2: { restarts: 0, starts: 1 } } }),
  ],
  ['gets a new file', (cluster) => cluster.unit(name, `${onFailure}RescheduleLimit=2`)],
])('a unit that %s by a user has all its attempts again', (_, change) => {
  const cluster = placed(`${onFailure}RescheduleLimit=1`);
  fail(cluster);
  ended(cluster);
  expect(fail(cluster)).toBeNull();
  change(cluster);
  cluster.applyPlan();
  expect(failures(cluster)).toBeUndefined();
  expect(fail(cluster)).toBe(10_000);
});

test('between two machines, a stopped unit keeps only where it was, and a destroyed one nothing', () => {
  const stopped = placed();
  fail(stopped);
  stopped.unit(name, onFailure, 'inactive').applyPlan();
  expect([...stopped.placements.values()]).toEqual([
    { unit: name, machines: [], left: [{ machine: 'm1' }], modRevision: expect.any(Number) },
  ]);
  stopped.units.delete(name);
  stopped.applyPlan();
  expect([...stopped.placements]).toEqual([]);
  const destroyed = placed();
  fail(destroyed);
  destroyed.units.delete(name);
  destroyed.applyPlan();
  expect([...destroyed.placements]).toEqual([]);
});

// Events that concern one unit and the leader.
const step = fc.oneof(
  { weight: 6, arbitrary: fc.constant('fails' as const) },
  { weight: 1, arbitrary: fc.constant('comes up' as const) },
  { weight: 6, arbitrary: fc.constantFrom(1, 5_000, 9_999, 10_000, 20_000, 35_000, 60_000) },
  { weight: 1, arbitrary: fc.constant('new leader' as const) },
  { weight: 1, arbitrary: fc.constant('asked' as const) },
);
type Step = number | 'fails' | 'comes up' | 'new leader' | 'asked';

const limit = 3;
const delays = [10_000, 20_000, 35_000];
const resetMs = 60_000;

/** Compares the plans for one unit with what its options allow. */
class Trial {
  readonly cluster = placed(`${onFailure}RescheduleLimit=${limit}\nRescheduleResetSec=1min\n`);
  readonly broken: string[] = [];
  #restarts = 0;
  #attempts = 0;
  /** What the current leader has seen of the unit, and since when. */
  #observed = { condition: '', since: 0 };

  apply(each: Step): void {
    const machine = where(this.cluster);
    if (machine === 'nowhere') {
      this.cluster.states.delete(name);
      this.#observe('');
    } else if (each === 'fails') {
      this.cluster.state(name, machine, 'failed', missing);
      this.#observe('failed');
    } else if (each === 'comes up') {
      this.cluster.state(name, machine, 'active');
      this.#observe('up');
    } else if (each === 'asked') {
      this.#restarts += 1;
      this.#attempts = 0;
      this.cluster.request(name, { restarts: this.#restarts });
      this.#observe('');
    }
    if (typeof each === 'number') this.cluster.now += each;
    if (each === 'new leader') {
      this.cluster.observedConditions = new Map();
      this.cluster.relocations = new Map();
      this.#observed = { ...this.#observed, since: this.cluster.now };
    }
    this.#plan(each, machine);
  }

  #observe(condition: string): void {
    if (this.#observed.condition !== condition)
      this.#observed = { condition, since: this.cluster.now };
  }

  #plan(each: Step, machine: string): void {
    const { cluster } = this;
    const { changes } = cluster.plan();
    for (const other of [cluster.plan(), cluster.planBackwards()]) {
      this.#check(JSON.stringify(other.changes) === JSON.stringify(changes), 'two plans differ');
    }
    const before = failures(cluster);
    cluster.applyPlan();
    const waitedMs = cluster.now - this.#observed.since;
    if (machine !== 'nowhere' && where(cluster) === 'nowhere') {
      const is = JSON.stringify({ ...this.#observed, waitedMs, attempts: this.#attempts });
      this.#check(this.#observed.condition === 'failed', `moved though it had not failed: ${is}`);
      this.#check(waitedMs >= (delays[this.#attempts] ?? Infinity), `moved too early: ${is}`);
      this.#attempts += 1;
      this.#check(failures(cluster)?.attempts === this.#attempts, `not counted: ${is}`);
    } else if (before !== undefined && failures(cluster) === undefined && each !== 'asked') {
      const isDue = this.#observed.condition === 'up' && waitedMs >= resetMs;
      this.#check(isDue, `forgiven too early: ${JSON.stringify({ ...this.#observed, waitedMs })}`);
      this.#attempts = 0;
    }
  }

  #check(holds: boolean, otherwise: string): void {
    if (!holds) this.broken.push(otherwise);
  }
}

test('a unit never moves too early or too often [nightly]', async () => {
  let moves = 0;
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 120, size: 'max' }), (steps) => {
      const trial = new Trial();
      for (const each of steps) trial.apply(each);
      expect(trial.broken).toEqual([]);
      moves += failures(trial.cluster)?.attempts ?? 0;
    }),
  );
  expect(moves).toBeGreaterThan(0);
});
