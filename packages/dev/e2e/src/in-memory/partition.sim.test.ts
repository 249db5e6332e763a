import { findClusterProblems } from '@muster/control/problems/find-problems';
import { assignmentProgress } from '@muster/core/projects/unit-progress';
import { StoreUnavailableError, SystemdUnavailableError } from '@muster/core/runtime/errors';
import { createExplainer } from '@muster/scheduler/explain/explainer';
import { MemoryCluster } from '@muster/sim/in-memory/cluster';

const ttlMs = 8_000;
const stop = '[Service]\nExecStart=/bin/sleep infinity\n[X-Fleet]\nOnPartition=stop\n';
/** This unit takes longer to stop than the lease allows. */
const stubborn = `[Service]\nExecStart=/bin/sleep infinity\nExecStop=/bin/sleep 90\n[X-Fleet]\nOnPartition=stop\n`;

let cluster: MemoryCluster;

beforeEach(async () => {
  cluster = new MemoryCluster(3);
  await cluster.start();
  // The leader regards machines as absent only after it has been in contact with etcd for a TTL.
  await cluster.clock.advance(15_000);
  if (leader() !== 'm1') throw new Error(`${leader()} leads`);
});
afterEach(() => cluster.stop());

const leader = (): string => JSON.parse(cluster.store.value('/muster/leader') ?? '{}').machine;

/** Starts the unit on m2, which is not the leader. */
async function runOnSecond(text = stop): Promise<void> {
  await cluster.write('filler.service', '[Service]\nExecStart=/bin/sleep infinity\n');
  await cluster.write('a.service', text);
  expect(await cluster.where('a.service')).toEqual([2]);
}

/**
 * When the unit was first up nowhere, and when it was first up on another machine, in ms; -1:
 * never.
 */
interface Seen {
  readonly ends: number;
  readonly begins: number;
}

/** Checks every 100 ms where the unit is up. It must never be up on two machines. */
async function watch(ms: number, act: ReadonlyMap<number, () => void> = new Map()): Promise<Seen> {
  const stepMs = 100;
  let ends = -1;
  let begins = -1;
  for (let at = 0; at < ms; at += stepMs) {
    act.get(at)?.();
    await cluster.clock.advance(stepMs);
    const where = await upOn();
    expect(where.length).toBeLessThan(2);
    if (where.length === 0 && ends < 0) ends = at;
    if (where.some((machine) => machine !== 2) && begins < 0) begins = at;
  }
  return { ends, begins };
}

/** Returns the numbers of the machines on which the unit has not ended. */
async function upOn(): Promise<number[]> {
  const where: number[] = [];
  for (const [i, { systemd }] of cluster.machines.entries()) {
    const unit = (await systemd.listUnits()).find(({ name }) => name === 'a.service');
    if (unit !== undefined && !['inactive', 'failed'].includes(unit.activeState)) where.push(i + 1);
  }
  return where;
}

/** Ends the lease of m2 when its TTL is over. */
const leaseEnds: ReadonlyMap<number, () => void> = new Map([
  [ttlMs, () => cluster.store.expireLease('m2')],
]);

test.each([
  ['that stops at once', stop],
  ['that stops slowly', stubborn],
])(
  'a unit %s has ended on a machine that is cut off before it starts elsewhere',
  async (_, text) => {
    await runOnSecond(text);
    cluster.store.outage(true, 'm2');
    const { ends, begins } = await watch(40_000, leaseEnds);
    expect(ends).toBeGreaterThan(0);
    expect(ends).toBeLessThan(ttlMs);
    expect(begins).toBeGreaterThan(ttlMs);
    expect(await cluster.where('a.service')).toHaveLength(1);
    // The machine is back, and still knows the old assignment.
    cluster.store.outage(false, 'm2');
    await watch(20_000);
    expect(await cluster.where('a.service')).not.toEqual([2]);
  },
);

test('if the lease guard hangs, musterd stops the unit itself', async () => {
  await runOnSecond(stubborn);
  cluster.machine(2).systemd.guard.hang();
  cluster.store.outage(true, 'm2');
  const { ends, begins } = await watch(40_000, leaseEnds);
  expect(ends).toBeGreaterThan(0);
  expect(ends).toBeLessThan(ttlMs);
  expect(begins).toBeGreaterThan(ttlMs);
});

test('after a short network fault the unit is started again on the same machine', async () => {
  await runOnSecond();
  cluster.store.outage(true, 'm2');
  await watch(6_000);
  expect(await cluster.where('a.service')).toEqual([]);
  cluster.store.outage(false, 'm2');
  await watch(10_000);
  expect(await cluster.where('a.service')).toEqual([2]);
});

test.each([
  ['stopped', stop],
  ['killed', stubborn],
])('a unit that was %s for its lease is reported as that, and has not failed', async (_, text) => {
  await runOnSecond(text);
  const view = await cluster.machine(1).registry.units.cluster();
  const problems = new Set<string>();
  const progress = new Set<string>();
  view.onChange(() => {
    const snapshot = view.snapshot();
    const known = { snapshot, now: cluster.clock.now(), silentSince: null };
    for (const { code } of findClusterProblems(known, createExplainer())) problems.add(code);
    for (const copy of snapshot.assignments.get('a.service')?.values() ?? []) {
      const { state, reason } = assignmentProgress(snapshot, copy);
      progress.add(`${state}: ${reason}`);
    }
  });
  // Five restarts for another reason would count as flapping.
  for (let i = 0; i < 6; i += 1) {
    cluster.store.outage(true, 'm2');
    await watch(7_500);
    cluster.store.outage(false, 'm2');
    await watch(60_000);
  }
  await view.close();
  expect([...problems]).toEqual(['unit-fenced']);
  expect([...progress]).toContainEqual(expect.stringMatching(/^changing: .* its lease/));
  expect([...progress]).not.toContainEqual(expect.stringMatching(/^failed/));
});

test('a unit that is killed at once after a pause of its machine is started again', async () => {
  await runOnSecond();
  cluster.machine(2).systemd.guard.hang();
  cluster.store.outage(true, 'm2');
  await cluster.clock.jump(7_000);
  await watch(1_000);
  expect(await cluster.where('a.service')).toEqual([]);
  cluster.store.outage(false, 'm2');
  await watch(10_000);
  expect(await cluster.where('a.service')).toEqual([2]);
});

// The clocks of a paused virtual machine stand still, so it takes its lease for valid.
describe('when etcd has ended a lease that is still valid by the clock of its machine', () => {
  const restarting = stubborn.replace('[X-Fleet]', 'Restart=always\n[X-Fleet]');
  const asked = (): readonly string[] =>
    cluster
      .machine(2)
      .systemd.asked.filter(({ unit }) => unit === 'a.service')
      .map(({ type }) => type);

  test('the unit ends with the next renewal, also if the machine cannot register again', async () => {
    await runOnSecond(restarting);
    const { presence } = cluster.machine(2).registry;
    presence.onChange(() => cluster.store.outage(true, 'm2'));
    cluster.store.expireLease('m2');
    await cluster.clock.advance(1_200);
    expect(presence.session()).toBeNull();
    expect(await upOn()).toEqual([]);
  });

  test('a new lease does not save the old process, and the unit starts again', async () => {
    await runOnSecond(restarting);
    cluster.store.expireLease('m2');
    await watch(20_000);
    expect(asked().slice(0, 2)).toEqual(['start', 'stop']);
    expect(await cluster.where('a.service')).toEqual([2]);
  });

  test('the same holds if musterd starts only afterwards', async () => {
    await runOnSecond(restarting);
    await cluster.machine(2).kill(100);
    cluster.store.expireLease('m2');
    cluster.machine(2).start();
    await watch(20_000);
    expect(asked().slice(0, 2)).toEqual(['start', 'stop']);
    expect(await cluster.where('a.service')).toEqual([2]);
  });
});

test('a unit that is fenced again before its start is answered is started once more', async () => {
  await runOnSecond();
  const { systemd } = cluster.machine(2);
  const start = systemd.start.bind(systemd);
  systemd.start = async (name) => {
    systemd.start = start;
    await start(name);
    cluster.store.outage(true, 'm2');
    await cluster.clock.sleep(6_000, new AbortController().signal);
    throw new SystemdUnavailableError('the start was not answered');
  };
  cluster.store.outage(true, 'm2');
  await watch(6_000);
  cluster.store.outage(false, 'm2');
  await watch(7_000);
  expect(await upOn()).toEqual([]);
  cluster.store.outage(false, 'm2');
  await watch(10_000);
  expect(await cluster.where('a.service')).toEqual([2]);
});

test('if the lease guard still refuses the unit, the agent repeats the start until it succeeds', async () => {
  await runOnSecond();
  const { systemd } = cluster.machine(2);
  systemd.guard.deafen(true);
  await watch(6_000);
  const asked = systemd.asked.filter(({ unit, type }) => unit === 'a.service' && type === 'start');
  expect(asked.length).toBeGreaterThan(1);
  expect(await cluster.where('a.service')).toEqual([]);
  systemd.guard.deafen(false);
  await watch(20_000);
  expect(await cluster.where('a.service')).toEqual([2]);
});

test('a finished oneshot does not run again', async () => {
  await cluster.write('filler.service', '[Service]\nExecStart=/bin/sleep infinity\n');
  const oneshot = '[Service]\nType=oneshot\nExecStart=/bin/true\n[X-Fleet]\nOnPartition=stop\n';
  await cluster.write('a.service', oneshot);
  cluster.store.outage(true, 'm2');
  await cluster.clock.advance(6_000);
  cluster.store.outage(false, 'm2');
  await cluster.clock.advance(10_000);
  const asked = cluster.machine(2).systemd.asked.filter(({ unit }) => unit === 'a.service');
  expect(asked).toEqual([{ type: 'start', unit: 'a.service' }]);
});

test('a oneshot runs once if the lease is lost and regained before its restart is requested', async () => {
  const { systemd, registry } = cluster.machine(2);
  const oneshot = '[Service]\nType=oneshot\nExecStart=/bin/true\n[X-Fleet]\nOnPartition=stop\n';
  systemd.script('a.service', { isOneshot: true, startMs: 60_000 });
  await cluster.write('filler.service', '[Service]\nExecStart=/bin/sleep infinity\n');
  await cluster.write('a.service', oneshot);
  const unitFiles = registry.agent.unitFiles.bind(registry.agent);
  registry.agent.unitFiles = async (hashes) => {
    const files = await unitFiles(hashes);
    await cluster.clock.sleep(12_000, new AbortController().signal);
    return files;
  };
  await cluster.write('a.service', `[Service]\nEnvironment=VERSION=2\n${oneshot}`);
  cluster.store.outage(true, 'm2');
  await cluster.clock.advance(6_000);
  systemd.script('a.service', { isOneshot: true });
  cluster.store.outage(false, 'm2');
  await cluster.clock.advance(30_000);
  const asked = systemd.asked.filter(({ unit }) => unit === 'a.service').map(({ type }) => type);
  expect(asked).toEqual(['start', 'stop', 'restart']);
});

test('a musterd that is killed and back in time does not affect the unit', async () => {
  await runOnSecond();
  const machine = cluster.machine(2);
  const invocation = (await machine.systemd.listUnits()).find(({ name }) => name === 'a.service');
  expect(invocation).toBeDefined();
  await machine.kill(1_000);
  machine.start();
  await watch(20_000);
  const asked = machine.systemd.asked.filter(({ unit }) => unit === 'a.service');
  expect(asked).toEqual([{ type: 'start', unit: 'a.service' }]);
  expect(await cluster.where('a.service')).toEqual([2]);
});

test('if musterd is killed and stays down, systemd stops the unit before it starts elsewhere', async () => {
  await runOnSecond(stubborn);
  await cluster.machine(2).kill(0);
  const { ends, begins } = await watch(40_000, leaseEnds);
  expect(ends).toBeLessThan(ttlMs);
  expect(begins).toBeGreaterThan(ttlMs);
  cluster.machine(2).start();
  await watch(20_000);
  expect(await cluster.where('a.service')).not.toEqual([2]);
});

test('in an outage of the store for all machines the unit stops, and later starts on the same machine', async () => {
  await runOnSecond();
  for (const { id } of cluster.machines) cluster.store.outage(true, id);
  const { ends, begins } = await watch(60_000);
  expect(ends).toBeLessThan(ttlMs);
  expect(begins).toBe(-1);
  expect(await cluster.where('filler.service')).toEqual([1]);
  for (const { id } of cluster.machines) cluster.store.outage(false, id);
  await watch(20_000);
  expect(await cluster.where('a.service')).toEqual([2]);
});

test('MUSTER_EPOCH grows with each new holder', async () => {
  await runOnSecond();
  const first = cluster.machine(2).systemd.epochOf('a.service') ?? 0;
  expect(first).toBeGreaterThan(0);
  cluster.store.outage(true, 'm2');
  await watch(40_000, leaseEnds);
  const [now = 0] = await cluster.where('a.service');
  expect(cluster.machine(now).systemd.epochOf('a.service')).toBeGreaterThan(first);
});

test('a unit that was stopped while it was starting is started again when the lease is back', async () => {
  cluster.machine(2).systemd.script('a.service', { startMs: 30_000 });
  await cluster.write('filler.service', '[Service]\nExecStart=/bin/sleep infinity\n');
  await cluster.write('a.service', stop);
  expect(await upOn()).toEqual([2]);
  cluster.store.outage(true, 'm2');
  await watch(6_000);
  expect(await upOn()).toEqual([]);
  cluster.store.outage(false, 'm2');
  await watch(40_000);
  expect(await cluster.where('a.service')).toEqual([2]);
});

test('if /run is full and the lease guard hangs, musterd still stops the unit', async () => {
  await runOnSecond();
  const { guard } = cluster.machine(2).systemd;
  guard.hang();
  guard.deafen(true);
  cluster.store.outage(true, 'm2');
  const { ends, begins } = await watch(40_000, leaseEnds);
  expect(ends).toBeGreaterThan(0);
  // The unit was stopped normally, and did not have to be killed.
  expect(ends).toBeLessThan(ttlMs * 0.6);
  expect(begins).toBeGreaterThan(ttlMs);
});

test('a musterd that is cut off while it registers after a graceful stop', async () => {
  await runOnSecond();
  const machine = cluster.machine(2);
  await machine.registry.presence.park(600);
  await machine.kill(1_000);
  cutOffWhenRegistered('m2');
  machine.start();
  const { ends, begins } = await watch(40_000, leaseEnds);
  expect(ends).toBeGreaterThan(0);
  expect(ends).toBeLessThan(ttlMs);
  expect(begins).toBeGreaterThan(ttlMs);
});

/** Cuts the machine off as soon as it has registered, so that it does not get the answer. */
function cutOffWhenRegistered(id: string): void {
  const { store } = cluster;
  const connect = store.connect.bind(store);
  // oxlint-disable-next-line jest/no-restricted-jest-methods -- this test needs another result of one method
  jest.spyOn(store, 'connect').mockImplementation((owner) => {
    const connection = connect(owner);
    return {
      ...connection,
      txn: async (txn) => {
        const result = await connection.txn(txn);
        const isPresence = txn.success.some((op) => op.type === 'put' && op.key.endsWith(id));
        if (owner !== id || !isPresence) return result;
        store.outage(true, id);
        throw new StoreUnavailableError('the cable is cut');
      },
    };
  });
}
