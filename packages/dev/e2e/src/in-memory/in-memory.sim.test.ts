import { bumpRestartsOnMachines, bumpRestartCounter } from '@muster/core/model/restart-counters';
import { MemoryCluster, MemoryMachine } from '@muster/sim/in-memory/cluster';

jest.setTimeout(120_000);

const sleeper = '[Service]\nExecStart=/bin/sleep infinity\n';
const once = '[Service]\nType=oneshot\nExecStart=/bin/true\n';
const always = '[Service]\nExecStart=/bin/sleep infinity\nRestart=always\n';

let cluster: MemoryCluster;
async function begin(machines: number): Promise<void> {
  cluster = new MemoryCluster(machines);
  await cluster.start();
}
afterEach(() => cluster.stop());

const jobsOf = (machine: number, unit: string): string[] =>
  cluster
    .machine(machine)
    .systemd.asked.filter((job) => job.unit === unit)
    .map((job) => job.type);

test('a unit is started once, and its state confirms its assignment', async () => {
  await begin(1);
  await cluster.write('a.service', sleeper);
  expect(jobsOf(1, 'a.service')).toEqual(['start']);
  const [state] = await cluster.states('a.service');
  expect(state).toMatchObject({ activeState: 'active', result: 'success', problem: null });
  await cluster.clock.advance(120_000);
  expect(jobsOf(1, 'a.service')).toEqual(['start']);
});

test('a settled cluster writes nothing except lease renewals', async () => {
  await begin(3);
  await cluster.write('a.service', sleeper);
  await cluster.clock.advance(10_000);
  const before = cluster.store.revision;
  await cluster.clock.advance(300_000);
  expect(cluster.store.revision).toBe(before);
});

test('a loaded unit has its file but is not started; launched and loaded again, it starts and stops once', async () => {
  await begin(1);
  await cluster.write('a.service', sleeper, 'loaded');
  expect(jobsOf(1, 'a.service')).toEqual([]);
  expect([...(await cluster.machine(1).systemd.files()).keys()]).toEqual(['a.service']);
  await cluster.write('a.service', sleeper, 'launched');
  await cluster.write('a.service', sleeper, 'loaded');
  expect(jobsOf(1, 'a.service')).toEqual(['start', 'stop']);
});

test('a loaded unit that a timer or socket has started is not stopped', async () => {
  await begin(1);
  await cluster.write('a.service', sleeper, 'loaded');
  await cluster.machine(1).systemd.startByHost('a.service');
  await cluster.clock.advance(60_000);
  expect(await cluster.where('a.service')).toEqual([1]);
  expect(jobsOf(1, 'a.service')).toEqual([]);
});

test('a finished oneshot does not run again, even after a restart of musterd', async () => {
  await begin(1);
  await cluster.write('once.service', once);
  expect((await cluster.states('once.service'))[0]).toMatchObject({
    activeState: 'inactive',
    result: 'success',
  });
  await cluster.machine(1).kill();
  cluster.machine(1).start();
  await cluster.clock.advance(60_000);
  expect(jobsOf(1, 'once.service')).toEqual(['start']);
});

test('a new unit file restarts the unit after a daemon-reload', async () => {
  await begin(1);
  await cluster.write('a.service', sleeper);
  await cluster.write('a.service', `${sleeper}Nice=5\n`);
  expect(jobsOf(1, 'a.service')).toEqual(['start', 'restart']);
  expect(cluster.machine(1).systemd.reloads).toBe(1);
});

test('[Install] needs only one daemon-reload for several units, when they come and when they go', async () => {
  await begin(1);
  const { systemd } = cluster.machine(1);
  await cluster.write('plain.service', sleeper);
  expect(systemd.reloads).toBe(0);
  await cluster.write('all.target', '[Unit]\nDescription=all\n', 'loaded');
  const wanted = `${sleeper}[Install]\nWantedBy=all.target\n`;
  systemd.outage(true);
  for (const n of ['a', 'b', 'c']) await cluster.write(`${n}.service`, wanted, 'loaded');
  systemd.outage(false);
  await cluster.clock.advance(5_000);
  expect(systemd.reloads).toBe(1);
  await systemd.startByHost('all.target');
  expect(await cluster.where('a.service')).toEqual([1]);
  await cluster.clock.advance(60_000);
  expect(systemd.reloads).toBe(1);
  await cluster.destroy('a.service');
  expect(systemd.reloads).toBe(2);
  expect(systemd.needsReload()).toBe(false);
});

test('a failed daemon-reload is repeated, even if no unit needs it any more', async () => {
  await begin(1);
  const { systemd } = cluster.machine(1);
  await cluster.write('a.service', `${sleeper}[Install]\nWantedBy=all.target\n`);
  systemd.failReloads(3);
  await cluster.destroy('a.service');
  expect(systemd.needsReload()).toBe(true);
  await cluster.clock.advance(10_000);
  expect(systemd.needsReload()).toBe(false);
  expect(jobsOf(1, 'a.service')).toEqual(['start', 'stop']);
});

test('a failed daemon-reload for a rejected unit causes no unhandled error', async () => {
  await begin(1);
  const { systemd } = cluster.machine(1);
  const lost: unknown[] = [];
  const note = (error: unknown): void => void lost.push(error);
  process.on('unhandledRejection', note);
  await cluster.write('a.service', sleeper);
  systemd.addHostUnit('a.service', 'fragment');
  systemd.failReloads(1);
  await cluster.write('a.service', `${sleeper}Nice=5\n`);
  process.off('unhandledRejection', note);
  expect(lost).toEqual([]);
  expect((await cluster.states('a.service'))[0]?.problem).toMatch(/of its own/);
});

test('a unit that is assigned again while it is still stopping is started again', async () => {
  await begin(1);
  const { systemd } = cluster.machine(1);
  systemd.script('a.service', { stopMs: 10_000 });
  await cluster.write('a.service', sleeper);
  await cluster.write('a.service', sleeper, 'inactive');
  await cluster.write('a.service', sleeper);
  await cluster.clock.advance(30_000);
  expect(jobsOf(1, 'a.service')).toEqual(['start', 'stop', 'start']);
  expect(await cluster.where('a.service')).toEqual([1]);
});

test('a unit that has ended, and was removed and assigned again unseen, is started', async () => {
  await begin(2);
  const first = cluster.machine(1);
  await cluster.write('a.service', sleeper);
  first.systemd.exit('a.service');
  await cluster.clock.advance(5_000);
  // The agent does not see what happens in this time.
  first.systemd.outage(true);
  await cluster.write('a.service', sleeper, 'inactive');
  await cluster.write('a.service', sleeper);
  first.systemd.outage(false);
  await cluster.clock.advance(10_000);
  expect(jobsOf(1, 'a.service')).toEqual(['start', 'start']);
});

test('a changed file is corrected without a restart of the unit', async () => {
  await begin(1);
  await cluster.write('a.service', sleeper);
  cluster.machine(1).systemd.tamper('a.service');
  await cluster.clock.advance(40_000);
  expect([...(await cluster.machine(1).systemd.files()).values()]).not.toContain('');
  expect(jobsOf(1, 'a.service')).toEqual(['start']);
});

test.each([
  ['Restart=always: started again', always, ['start', 'start']],
  ['no Restart=: shown, not fought', sleeper, ['start']],
])('a launched unit that ended without an error, %s', async (_name, text, expected) => {
  await begin(1);
  await cluster.write('a.service', text);
  cluster.machine(1).systemd.exit('a.service');
  await cluster.clock.advance(30_000);
  expect(jobsOf(1, 'a.service')).toEqual(expected);
});

test('a unit that systemd stopped together with another one stays down', async () => {
  await begin(1);
  await cluster.write('web.service', sleeper);
  await cluster.write(
    'side.service',
    `[Unit]\nBindsTo=web.service\n${always}[X-Fleet]\nMachineOf=web.service\n`,
  );
  await cluster.write('web.service', sleeper, 'loaded');
  cluster.machine(1).systemd.exit('side.service');
  await cluster.clock.advance(30_000);
  expect(jobsOf(1, 'side.service')).toEqual(['start']);
});

test('a failed unit is reported with the result of systemd, and not started again', async () => {
  await begin(1);
  await cluster.write('a.service', '[Service]\nType=oneshot\nExecStart=/bin/false\n');
  await cluster.clock.advance(30_000);
  expect((await cluster.states('a.service'))[0]).toMatchObject({
    activeState: 'failed',
    result: 'exit-code',
  });
  expect(jobsOf(1, 'a.service')).toEqual(['start']);
});

test('a global unit is restarted on one machine, and on all, once each', async () => {
  await begin(2);
  await cluster.write('all.service', `${sleeper}[X-Fleet]\nGlobal=true\n`);
  const kept = new Set(['m1', 'm2']);
  await cluster.changeCounters('all.service', (unit) =>
    bumpRestartsOnMachines('restarts', unit, { machines: ['m2'], kept }),
  );
  expect([jobsOf(1, 'all.service'), jobsOf(2, 'all.service')]).toEqual([
    ['start'],
    ['start', 'restart'],
  ]);
  await cluster.changeCounters('all.service', bumpRestartCounter);
  await cluster.clock.advance(60_000);
  expect([jobsOf(1, 'all.service'), jobsOf(2, 'all.service')]).toEqual([
    ['start', 'restart'],
    ['start', 'restart', 'restart'],
  ]);
});

test('a requested start starts a unit that is down, and has no effect on one that is up', async () => {
  await begin(2);
  await cluster.write('all.service', `${sleeper}[X-Fleet]\nGlobal=true\n`);
  cluster.machine(2).systemd.crash('all.service');
  await cluster.clock.advance(2_000);
  const machines = ['m1', 'm2'];
  await cluster.changeCounters('all.service', (unit) =>
    bumpRestartsOnMachines('starts', unit, { machines, kept: new Set(machines) }),
  );
  expect(await cluster.where('all.service')).toEqual([1, 2]);
  await cluster.clock.advance(60_000);
  expect([jobsOf(1, 'all.service'), jobsOf(2, 'all.service')]).toEqual([
    ['start'],
    ['start', 'start'],
  ]);
  cluster.machine(2).systemd.crash('all.service');
  await cluster.clock.advance(60_000);
  expect(await cluster.where('all.service')).toEqual([1]);
});

test('a failure does not count as the result of the next request', async () => {
  await begin(1);
  const { systemd } = cluster.machine(1);
  systemd.addHostUnit('ssh.service', 'mask');
  await cluster.write('ssh.service', sleeper);
  expect((await cluster.states('ssh.service'))[0]?.problem).toMatch(/masked|own/);
  systemd.removeHostUnit('ssh.service');
  const answers: string[] = [];
  const { units } = cluster.machine(1).registry;
  const view = await units.cluster();
  view.onChange(() => {
    const { assignments, states } = view.snapshot();
    const assignment = assignments.get('ssh.service')?.get('m1');
    const state = states.get('ssh.service')?.get('m1');
    if ((assignment?.starts ?? 0) === 0 || state?.answers !== assignment?.modRevision) return;
    answers.push(state?.problem ?? state?.activeState ?? '');
  });
  await cluster.changeCounters('ssh.service', (unit) =>
    bumpRestartsOnMachines('starts', unit, { machines: ['m1'], kept: new Set(['m1']) }),
  );
  expect(answers).toEqual(['active']);
});

test('a machine rejects a unit whose name it already has, and still manages other units', async () => {
  await begin(1);
  cluster.machine(1).systemd.addHostUnit('ssh.service', 'fragment');
  await cluster.write('ssh.service', sleeper);
  await cluster.write('a.service', sleeper);
  expect((await cluster.states('ssh.service'))[0]?.problem).toMatch(/ssh\.service/);
  expect(jobsOf(1, 'ssh.service')).toEqual([]);
  expect(await cluster.where('a.service')).toEqual([1]);
});

test('destroy stops the unit, waits for its end, and leaves nothing', async () => {
  await begin(1);
  await cluster.write('a.service', sleeper);
  await cluster.destroy('a.service');
  expect(jobsOf(1, 'a.service')).toEqual(['start', 'stop']);
  expect([...(await cluster.machine(1).systemd.files())]).toEqual([]);
  expect(cluster.store.value('/muster/state/m1/a.service')).toBeNull();
});

test('destroy does not wait for an absent machine, which stops the unit when it is back', async () => {
  await begin(2);
  await cluster.write('a.service', `${sleeper}[X-Fleet]\nMachineID=m2\n`);
  await cluster.write('everywhere.service', `${sleeper}[X-Fleet]\nGlobal=true\n`);
  await cluster.machine(2).kill();
  cluster.store.expireLease('m2');
  await cluster.clock.advance(20_000);
  await cluster.destroy('a.service');
  await cluster.destroy('everywhere.service');
  for (const unit of ['a.service', 'everywhere.service']) {
    expect(cluster.store.value(`/muster/assignment/m2/${unit}`)).toBeNull();
    expect(cluster.store.value(`/muster/state/m2/${unit}`)).toBeNull();
  }
  expect(await cluster.where('a.service')).toEqual([2]);
  cluster.machine(2).start();
  await cluster.clock.advance(10_000);
  expect(await cluster.where('a.service')).toEqual([]);
  expect(await cluster.where('everywhere.service')).toEqual([]);
});

test('without an answer of systemd the agent does nothing, and repeats nothing later', async () => {
  await begin(1);
  await cluster.write('a.service', sleeper);
  cluster.machine(1).systemd.outage(true);
  await cluster.clock.advance(60_000);
  cluster.machine(1).systemd.outage(false);
  await cluster.clock.advance(5_000);
  expect(jobsOf(1, 'a.service')).toEqual(['start']);
  expect((await cluster.states('a.service'))[0]?.activeState).toBe('active');
});

test('musterd is killed and back within its lease: no unit is moved, started or stopped', async () => {
  await begin(3);
  await cluster.write('a.service', sleeper);
  const [on = 1] = await cluster.where('a.service');
  await cluster.machine(on).kill();
  cluster.machine(on).start();
  await cluster.clock.advance(30_000);
  expect(await cluster.where('a.service')).toEqual([on]);
  expect(jobsOf(on, 'a.service')).toEqual(['start']);
});

test('the unit of an absent machine runs elsewhere, and the machine does not start it after its boot', async () => {
  await begin(3);
  await cluster.write('a.service', sleeper);
  const [on = 1] = await cluster.where('a.service');
  const via = on === 1 ? 2 : 1;
  const machine = cluster.machine(on);
  await machine.kill();
  machine.reboot();
  cluster.store.expireLease(machine.id);
  await cluster.clock.advance(15_000);
  const now = await cluster.where('a.service');
  expect(now).toHaveLength(1);
  expect(now).not.toEqual([on]);
  machine.start();
  await cluster.clock.advance(30_000);
  expect(await cluster.where('a.service')).toEqual(now);
  expect(await cluster.states('a.service', via)).toHaveLength(1);
});

describe('a unit with Replaces=', () => {
  const replacing = `${sleeper}[X-Fleet]\nReplaces=old.service\n`;

  test('starts after the other unit has ended there, which moves to another machine', async () => {
    await begin(2);
    await cluster.write('old.service', sleeper);
    await cluster.write('x.service', sleeper);
    expect(await cluster.where('old.service')).toEqual([1]);
    cluster.machine(1).systemd.script('old.service', { stopMs: 20_000 });
    await cluster.write('new.service', replacing);
    await cluster.clock.advance(10_000);
    expect(jobsOf(1, 'old.service')).toEqual(['start', 'stop']);
    expect([...jobsOf(1, 'new.service'), ...jobsOf(2, 'new.service')]).toEqual([]);
    await cluster.clock.advance(15_000);
    expect(await cluster.where('new.service')).toEqual([1]);
    expect(await cluster.where('old.service')).toEqual([2]);
    await cluster.clock.advance(300_000);
    expect(jobsOf(1, 'new.service')).toEqual(['start']);
    expect(jobsOf(2, 'old.service')).toEqual(['start']);
    expect(jobsOf(2, 'x.service')).toEqual(['start']);
  });

  test('is placed by the next leader if the first one dies meanwhile', async () => {
    await begin(3);
    for (const unit of ['x', 'old', 'y', 'z']) await cluster.write(`${unit}.service`, sleeper);
    expect(await cluster.where('old.service')).toEqual([2]);
    expect(cluster.store.value('/muster/leader')).toContain('"m1"');
    cluster.machine(2).systemd.script('old.service', { stopMs: 60_000 });
    await cluster.write('new.service', replacing, 'launched', 2);
    expect(jobsOf(2, 'old.service')).toEqual(['start', 'stop']);
    await cluster.machine(1).kill();
    cluster.store.expireLease('m1');
    await cluster.clock.advance(30_000);
    expect(cluster.store.value('/muster/leader')).not.toContain('"m1"');
    expect(await cluster.where('new.service')).toEqual([]);
    await cluster.clock.advance(30_000);
    expect(await cluster.where('new.service')).toEqual([2]);
    expect(await cluster.where('old.service')).toEqual([3]);
    const reason = cluster.store.value('/muster/assignment/m3/old.service');
    expect(reason).toContain('replaced by new.service');
  });
});

test('an outage of the store for all machines moves and stops no unit, even if it is long', async () => {
  await begin(3);
  for (const unit of ['a.service', 'b.service', 'c.service']) await cluster.write(unit, sleeper);
  const before = await Promise.all(
    ['a.service', 'b.service', 'c.service'].map((u) => cluster.where(u)),
  );
  cluster.store.outage(true);
  await cluster.clock.advance(600_000);
  for (const { id } of cluster.machines) cluster.store.expireLease(id);
  cluster.store.outage(false);
  await cluster.clock.advance(60_000);
  const after = await Promise.all(
    ['a.service', 'b.service', 'c.service'].map((u) => cluster.where(u)),
  );
  expect(after).toEqual(before);
  for (const machine of [1, 2, 3]) {
    const jobs = cluster.machine(machine).systemd.asked.map((job) => job.type);
    expect(jobs.filter((type) => type !== 'start')).toEqual([]);
    expect(jobs).toHaveLength(1);
  }
});

test('a wiped store stops nothing', async () => {
  await begin(2);
  await cluster.write('a.service', sleeper);
  cluster.store.wipe();
  await cluster.clock.advance(120_000);
  expect(await cluster.where('a.service')).toHaveLength(1);
  for (const machine of [1, 2]) {
    expect(cluster.machine(machine).systemd.asked.some((job) => job.type === 'stop')).toBe(false);
  }
});

test('an unreadable assignment leaves its unit alone, and does not affect others', async () => {
  await begin(1);
  await cluster.write('a.service', sleeper);
  cluster.store.put('/muster/assignment/m1/a.service', '{"hash":');
  await cluster.write('b.service', sleeper);
  await cluster.clock.advance(60_000);
  expect(jobsOf(1, 'a.service')).toEqual(['start']);
  expect(await cluster.where('a.service')).toEqual([1]);
  expect(await cluster.where('b.service')).toEqual([1]);
});

test('a clone of a running machine starts nothing', async () => {
  await begin(1);
  await cluster.write('a.service', sleeper);
  const clone = new MemoryMachine(cluster, 'm1', 'clone');
  clone.start();
  await cluster.clock.advance(60_000);
  expect(clone.systemd.asked).toEqual([]);
  expect(await cluster.where('a.service')).toEqual([1]);
  await clone.kill();
});

test('a unit with Restart=always that cannot start is retried at growing intervals', async () => {
  await begin(1);
  cluster.machine(1).systemd.script('a.service', { requires: ['absent.service'] });
  await cluster.write('a.service', always);
  await cluster.clock.advance(120_000);
  // The expected attempts are at once, and then after 1, 2, 4, 8, 16, 32 and 60 s.
  expect(jobsOf(1, 'a.service').length).toBeLessThanOrEqual(9);
  expect(jobsOf(1, 'a.service').length).toBeGreaterThanOrEqual(6);
});

test('a new musterd corrects the states that its predecessor has left in the store', async () => {
  await begin(1);
  await cluster.write('a.service', sleeper);
  const state = cluster.store.value('/muster/state/m1/a.service');
  await cluster.machine(1).kill();
  cluster.store.put('/muster/state/m1/gone.service', state ?? '');
  cluster.machine(1).start();
  await cluster.clock.advance(5_000);
  expect(cluster.store.value('/muster/state/m1/gone.service')).toBeNull();
  expect(cluster.store.value('/muster/state/m1/a.service')).not.toBeNull();
});

test('after a failed start, a new request is carried out at once', async () => {
  await begin(1);
  const { systemd } = cluster.machine(1);
  systemd.addHostUnit('a.service', 'mask');
  await cluster.write('a.service', sleeper);
  await cluster.clock.advance(60_000);
  expect((await cluster.states('a.service'))[0]?.problem).toMatch(/masked|own/);
  await cluster.destroy('a.service');
  expect(cluster.store.value('/muster/state/m1/a.service')).toBeNull();
});

test('a unit of the host that gets the name of a unit of muster is not stopped with it', async () => {
  await begin(1);
  await cluster.write('a.service', sleeper);
  const { systemd } = cluster.machine(1);
  systemd.addHostUnit('a.service', 'fragment');
  await cluster.destroy('a.service');
  expect(jobsOf(1, 'a.service')).toEqual(['start']);
  expect([...(await systemd.files())]).toEqual([]);
});

test('a unit that has long been refused starts as soon as the unit of the host is gone', async () => {
  await begin(1);
  const { systemd } = cluster.machine(1);
  systemd.addHostUnit('a.service', 'fragment');
  await cluster.write('a.service', sleeper);
  await cluster.clock.advance(70_000);
  systemd.removeHostUnit('a.service');
  await cluster.clock.advance(1000);
  expect(jobsOf(1, 'a.service')).toEqual(['start']);
});

test('a flapping unit causes a limited rate of writes', async () => {
  await begin(1);
  await cluster.write('a.service', sleeper);
  const before = cluster.store.revision;
  for (let i = 0; i < 100; i += 1) {
    cluster.machine(1).systemd.crash('a.service');
    await cluster.clock.advance(50);
    await cluster.machine(1).systemd.startByHost('a.service');
    await cluster.clock.advance(50);
  }
  // In ten seconds, a burst of three writes is allowed, and then one a second.
  expect(cluster.store.revision - before).toBeLessThanOrEqual(14);
});

test('a unit that keeps crashing is reported as flapping, and then causes few writes [nightly]', async () => {
  await begin(1);
  const restarts = 'Restart=always\nRestartSec=0.1\nStartLimitIntervalSec=0\n';
  await cluster.write('a.service', `${sleeper}${restarts}`);
  const crashFor = async (seconds: number): Promise<number> => {
    const before = cluster.store.revision;
    for (let i = 0; i < seconds; i += 1) {
      cluster.machine(1).systemd.crash('a.service');
      await cluster.clock.advance(1_000);
    }
    return cluster.store.revision - before;
  };
  // A burst of twenty writes is allowed, and then the mark that the unit is flapping.
  expect(await crashFor(60)).toBeLessThanOrEqual(23);
  const [state] = await cluster.states('a.service');
  expect(state?.flapping).toBeGreaterThanOrEqual(5);
  // There are six writes in half an hour, although the unit restarts 1,800 times.
  expect(await crashFor(1_800)).toBeLessThanOrEqual(7);
  await cluster.clock.advance(11 * 60_000);
  const [later] = await cluster.states('a.service');
  expect(later).toMatchObject({ activeState: 'active', subState: 'running' });
  expect(later?.flapping).toBeUndefined();
});

test('the agent reads the number of restarts only of flapping units, and only every ten seconds', async () => {
  await begin(1);
  const { systemd } = cluster.machine(1);
  const restarts = systemd.restarts.bind(systemd);
  const askedFor: string[] = [];
  systemd.restarts = (names) => {
    askedFor.push(...names);
    return restarts(names);
  };
  await cluster.write('well.service', sleeper);
  await cluster.write('a.service', `${always}RestartSec=0.1\nStartLimitIntervalSec=0\n`);
  for (let i = 0; i < 100; i += 1) {
    systemd.crash('a.service');
    await cluster.clock.advance(1_000);
  }
  expect(new Set(askedFor)).toEqual(new Set(['a.service']));
  expect(askedFor.length).toBeGreaterThan(10);
  expect(askedFor.length).toBeLessThan(20);
});

test('a unit that muster itself has to restart repeatedly also counts as flapping', async () => {
  await begin(1);
  await cluster.write('a.service', always);
  for (let i = 0; i < 5; i += 1) {
    expect((await cluster.states('a.service'))[0]?.flapping).toBeUndefined();
    // The unit ends without muster.
    cluster.machine(1).systemd.exit('a.service');
    await cluster.clock.advance(65_000);
    expect(await cluster.where('a.service')).toEqual([1]);
  }
  expect((await cluster.states('a.service'))[0]?.flapping).toBe(5);
});

test('requested restarts do not count as flapping', async () => {
  await begin(1);
  await cluster.write('a.service', sleeper);
  for (let i = 0; i < 8; i += 1) await cluster.changeCounters('a.service', bumpRestartCounter);
  const [state] = await cluster.states('a.service');
  expect(jobsOf(1, 'a.service').filter((job) => job === 'restart')).toHaveLength(8);
  expect(state?.flapping).toBeUndefined();
});

test('a failed unit is reported with the exit status of its process', async () => {
  await begin(1);
  await cluster.write('a.service', '[Service]\nExecStart=/nonexistent/program\n');
  const [state] = await cluster.states('a.service');
  expect(state).toMatchObject({
    activeState: 'failed',
    result: 'exit-code',
    exit: { code: 'exited', status: 203 },
  });
  await cluster.write('b.service', '[Service]\nExecStart=/bin/false\nRestart=on-failure\n');
  await cluster.clock.advance(5_000);
  const [limited] = await cluster.states('b.service');
  expect(limited).toMatchObject({
    activeState: 'failed',
    result: 'start-limit-hit',
    exit: { code: 'exited', status: 1 },
  });
  expect(limited?.flapping).toBeUndefined();
});

const onFailure = `${sleeper}[X-Fleet]\nReschedule=on-failure\nRescheduleDelaySec=10s\n`;

test('a unit that fails on one machine is moved to another one, and runs only there', async () => {
  await begin(2);
  cluster.machine(1).systemd.addHostUnit('a.service', 'mask');
  await cluster.write('a.service', onFailure);
  expect((await cluster.states('a.service'))[0]).toMatchObject({ machine: 'm1' });
  await cluster.clock.advance(8_000);
  expect(await cluster.where('a.service')).toEqual([]);
  await cluster.clock.advance(5_000);
  expect(await cluster.where('a.service')).toEqual([2]);
  expect(cluster.store.value('/muster/state/m1/a.service')).toBeNull();
  const detail = await cluster.machine(1).registry.units.detail('a.service');
  expect(detail?.failures).toMatchObject({ attempts: 1, machines: ['m1'] });
});

test('a unit that fails on all machines is retried on the first one, up to its limit [nightly]', async () => {
  await begin(1);
  await cluster.write(
    'a.service',
    `${onFailure.replace('sleep infinity', 'false')}RescheduleLimit=2\n`,
  );
  await cluster.clock.advance(3_600_000);
  // One start was requested, and two more attempts follow it.
  expect(jobsOf(1, 'a.service')).toEqual(['start', 'start', 'start']);
  const [state] = await cluster.states('a.service');
  expect(state).toMatchObject({ activeState: 'failed', exit: { status: 1 } });
  const before = cluster.store.revision;
  await cluster.clock.advance(3_600_000);
  expect(cluster.store.revision).toBe(before);
  await cluster.changeCounters('a.service', (unit) =>
    bumpRestartsOnMachines('starts', unit, { machines: ['m1'], kept: new Set(['m1']) }),
  );
  await cluster.clock.advance(600_000);
  expect(jobsOf(1, 'a.service')).toHaveLength(6);
});

test('the number of attempts survives a change of leader', async () => {
  await begin(3);
  await cluster.write(
    'a.service',
    `${onFailure.replace('sleep infinity', 'false')}RescheduleLimit=2\n`,
    'launched',
    2,
  );
  await cluster.clock.advance(12_000);
  expect(cluster.store.value('/muster/leader')).toContain('"m1"');
  await cluster.machine(1).kill();
  cluster.store.expireLease('m1');
  await cluster.clock.advance(600_000);
  expect(cluster.store.value('/muster/leader')).not.toContain('"m1"');
  const attempts = [1, 2, 3].map((machine) => jobsOf(machine, 'a.service').length);
  expect(attempts.reduce((sum, count) => sum + count)).toBe(3);
});

test('a unit with OnPartition=stop is moved only after its machine has reported its end', async () => {
  await begin(2);
  const { systemd } = cluster.machine(1);
  systemd.script('a.service', { exitCode: 1 });
  await cluster.write('a.service', `${onFailure}OnPartition=stop\n`);
  expect((await cluster.states('a.service'))[0]).toMatchObject({ activeState: 'failed' });
  await cluster.clock.advance(30_000);
  expect(await cluster.where('a.service')).toEqual([2]);
  expect(cluster.store.value('/muster/assignment/m1/a.service')).toBeNull();
  expect(cluster.store.value('/muster/placement/a.service')).toContain('"attempts":1');
});
