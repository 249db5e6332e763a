import { bumpRestartsOnMachines, bumpRestartCounter } from '@muster/core/model/restart-counters';
import { MemoryCluster } from '@muster/sim/in-memory/cluster';
import type { MemoryMachine } from '@muster/sim/in-memory/cluster';

const sleeper = '[Service]\nExecStart=/bin/sleep infinity\n';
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

/** Fills /run at the next start, between the checkpoint before the start and the one after it. */
function fillWithStart(machine: MemoryMachine): void {
  const start = machine.systemd.start.bind(machine.systemd);
  machine.systemd.start = async (name) => {
    machine.fillRun(true);
    await start(name);
  };
}

describe('on a machine whose /run is full', () => {
  const noSpace = 'cannot write a.service.json: no space left on device';
  beforeEach(async () => {
    await begin(1);
    await cluster.write('a.service', sleeper);
    await cluster.write('b.service', sleeper);
    cluster.machine(1).fillRun(true);
  });

  test('a unit is stopped, and the failed write is reported until it succeeds', async () => {
    await cluster.write('a.service', sleeper, 'loaded');
    expect(await cluster.where('a.service')).toEqual([]);
    expect((await cluster.states('a.service'))[0]?.problem).toBe(noSpace);
    await cluster.clock.advance(60_000);
    expect(jobsOf(1, 'a.service')).toEqual(['start', 'stop']);
    cluster.machine(1).fillRun(false);
    await cluster.clock.advance(15_000);
    expect((await cluster.states('a.service'))[0]?.problem).toBeNull();
  });

  test('a unit is destroyed', async () => {
    await cluster.destroy('a.service');
    expect(await cluster.where('a.service')).toEqual([]);
    expect((await cluster.machine(1).systemd.files()).has('a.service')).toBe(false);
  });

  test('a restart is rejected with the reason, because it could be repeated after a crash', async () => {
    await cluster.changeCounters('a.service', bumpRestartCounter);
    expect((await cluster.states('a.service'))[0]?.problem).toBe(noSpace);
    cluster.machine(1).systemd.exit('b.service');
    await cluster.clock.advance(10_000);
    expect((await cluster.states('b.service'))[0]?.activeState).toBe('inactive');
    cluster.machine(1).fillRun(false);
    await cluster.clock.advance(30_000);
    expect(jobsOf(1, 'a.service')).toEqual(['start', 'restart']);
  });

  test('a unit whose start filled /run keeps running, and is not restarted by a new musterd', async () => {
    const machine = cluster.machine(1);
    machine.fillRun(false);
    fillWithStart(machine);
    await cluster.write('c.service', sleeper);
    expect((await cluster.states('c.service'))[0]).toMatchObject({
      activeState: 'active',
      problem: null,
    });
    await machine.kill();
    machine.start();
    await cluster.clock.advance(30_000);
    expect(jobsOf(1, 'c.service')).toEqual(['start']);
  });
});

test.each([
  ['a service that runs is not stopped and moved', sleeper],
  ['a finished oneshot does not run again', '[Service]\nType=oneshot\nExecStart=/bin/true\n'],
])('when /run fills up with its start, %s', async (_, text) => {
  await begin(2);
  for (const machine of cluster.machines) fillWithStart(machine);
  await cluster.write('c.service', `${text}[X-Fleet]\nReschedule=on-failure\n`);
  await cluster.clock.advance(120_000);
  expect([...jobsOf(1, 'c.service'), ...jobsOf(2, 'c.service')]).toEqual(['start']);
});

describe('a unit that has reached its start limit', () => {
  const limited = `[Unit]\nStartLimitBurst=2\n${always}RestartSec=0.1\n`;
  beforeEach(async () => {
    await begin(1);
    cluster.machine(1).systemd.script('a.service', { exitCode: 1 });
    await cluster.write('a.service', limited);
  });

  test.each<[string, () => Promise<void>]>([
    ['is mended', () => cluster.write('a.service', `${limited}Nice=5\n`)],
    ['is restarted', () => cluster.changeCounters('a.service', bumpRestartCounter)],
    [
      'is stopped and started',
      async () => {
        await cluster.write('a.service', limited, 'loaded');
        await cluster.write('a.service', limited);
      },
    ],
  ])('is started when it %s', async (_, ask) => {
    const [state] = await cluster.states('a.service');
    expect(state).toMatchObject({ activeState: 'failed', result: 'start-limit-hit' });
    cluster.machine(1).systemd.script('a.service', {});
    await ask();
    expect(await cluster.where('a.service')).toEqual([1]);
  });
});

describe('while a restart stops a unit', () => {
  beforeEach(async () => {
    await begin(1);
    cluster.machine(1).systemd.script('a.service', { stopMs: 10_000 });
    await cluster.write('a.service', sleeper);
    await cluster.changeCounters('a.service', bumpRestartCounter);
  });
  const comesToRest = async (): Promise<void> => {
    await cluster.clock.advance(60_000);
    expect(jobsOf(1, 'a.service')).toEqual(['start', 'restart', 'stop']);
    expect(await cluster.where('a.service')).toEqual([]);
  };

  test('a request to destroy it prevents the start', async () => {
    await cluster.destroy('a.service');
    await comesToRest();
    expect((await cluster.machine(1).systemd.files()).size).toBe(0);
  });

  test('a request to stop it prevents the start, and is done when the unit has ended', async () => {
    await cluster.write('a.service', sleeper, 'loaded');
    const { assignments } = cluster.machine(1).registry.agent.snapshot();
    const stopped = assignments[0]?.modRevision;
    const [ending] = await cluster.states('a.service');
    expect(ending?.activeState).toBe('deactivating');
    expect(ending?.answers).toBeLessThan(stopped ?? 0);
    await comesToRest();
    expect((await cluster.states('a.service'))[0]?.answers).toBe(stopped);
  });
});

test('a unit that was stopped with a host unit stays down until that is up again', async () => {
  await begin(1);
  const { systemd } = cluster.machine(1);
  systemd.addHostUnit('db.service', 'fragment');
  await cluster.write('a.service', `[Unit]\nRequires=db.service\n${always}`);
  systemd.exit('a.service');
  systemd.exit('db.service');
  await cluster.clock.advance(60_000);
  expect(jobsOf(1, 'a.service')).toEqual(['start']);
  systemd.addHostUnit('db.service', 'fragment');
  await cluster.clock.advance(15_000);
  expect(jobsOf(1, 'a.service')).toEqual(['start', 'start']);
  expect(await cluster.where('a.service')).toEqual([1]);
});

test.each([
  ['a condition that is not met', '[Unit]\nConditionPathExists=/nonexistent\n', ''],
  ['an end after which it is not to be restarted', '', 'RestartPreventExitStatus=0\n'],
  ['nobody that needs it', '[Unit]\nStopWhenUnneeded=yes\n', ''],
])('a unit with Restart=always and %s stays down', async (_, unit, options) => {
  await begin(1);
  cluster.machine(1).systemd.script('a.service', { exitCode: 0 });
  await cluster.write('a.service', `${unit}${always}${options}`);
  await cluster.clock.advance(60_000);
  expect(jobsOf(1, 'a.service')).toEqual(['start']);
  expect((await cluster.states('a.service'))[0]?.flapping).toBeUndefined();
});

test('a unit that was stopped by a conflicting unit stays down while that is up', async () => {
  await begin(1);
  const { systemd } = cluster.machine(1);
  await cluster.write('a.service', `[Unit]\nConflicts=rescue.service\n${always}`);
  systemd.addHostUnit('rescue.service', 'fragment');
  systemd.exit('a.service');
  await cluster.clock.advance(60_000);
  expect(jobsOf(1, 'a.service')).toEqual(['start']);
  systemd.exit('rescue.service');
  await cluster.clock.advance(60_000);
  expect(jobsOf(1, 'a.service')).toEqual(['start', 'start']);
});

describe('a unit that systemd cannot stop', () => {
  const problem = 'systemd could not stop it (failed)';
  const stops = (): number => jobsOf(1, 'data.mount').filter((job) => job === 'stop').length;
  beforeEach(async () => {
    await begin(1);
    cluster.machine(1).systemd.script('data.mount', { isBusy: true });
    await cluster.write('data.mount', '[Mount]\nWhat=tmpfs\nWhere=/data\n');
  });

  test('reports the failed stop until it has ended', async () => {
    await cluster.write('data.mount', '[Mount]\nWhat=tmpfs\nWhere=/data\n', 'loaded');
    expect((await cluster.states('data.mount'))[0]).toMatchObject({
      activeState: 'active',
      problem,
    });
    await cluster.clock.advance(60_000);
    expect(stops()).toBe(1);
    cluster.machine(1).systemd.exit('data.mount');
    await cluster.clock.advance(15_000);
    expect((await cluster.states('data.mount'))[0]?.problem).toBeNull();
  });

  test('is destroyed after retries at growing intervals', async () => {
    await cluster.destroy('data.mount');
    await cluster.clock.advance(60_000);
    expect(stops()).toBeGreaterThan(3);
    expect(stops()).toBeLessThan(12);
    cluster.machine(1).systemd.script('data.mount', {});
    await cluster.clock.advance(40_000);
    expect(await cluster.where('data.mount')).toEqual([]);
    expect((await cluster.machine(1).systemd.files()).size).toBe(0);
  });
});

test('a unit with OnPartition=stop starts nowhere else while systemd cannot stop it', async () => {
  await begin(2);
  const on = (machine: string): string =>
    `${sleeper}[X-Fleet]\nOnPartition=stop\nMachineID=${machine}\n`;
  await cluster.write('a.service', on('m1'));
  expect(await cluster.where('a.service')).toEqual([1]);
  const { systemd } = cluster.machine(1);
  systemd.script('a.service', { isBusy: true });
  await cluster.write('a.service', on('m2'));
  for (let i = 0; i < 60; i += 1) {
    expect(await cluster.where('a.service')).toEqual([1]);
    await cluster.clock.advance(1_000);
  }
  expect((await cluster.states('a.service'))[0]?.problem).toContain('could not stop it');
  systemd.script('a.service', {});
  await cluster.clock.advance(40_000);
  expect(await cluster.where('a.service')).toEqual([2]);
});

test('a stop that is requested right after the start is done when the unit has ended', async () => {
  await begin(1);
  const { registry, systemd } = cluster.machine(1);
  // This delays each pass of the agent twice, so that the start ends after the pass that requests
  // the stop has begun.
  const fenced = systemd.fenced.bind(systemd);
  systemd.fenced = async () => {
    await cluster.clock.sleep(600, new AbortController().signal);
    return fenced();
  };
  systemd.script('a.service', { startMs: 1_500, stopMs: 10_000 });
  await cluster.write('a.service', sleeper);
  await cluster.write('a.service', sleeper, 'loaded');
  await cluster.clock.advance(4_000);
  const stopped = registry.agent.snapshot().assignments[0]?.modRevision;
  const [ending] = await cluster.states('a.service');
  expect(ending?.activeState).toBe('deactivating');
  expect(ending?.answers).toBeLessThan(stopped ?? 0);
  await cluster.clock.advance(20_000);
  expect((await cluster.states('a.service'))[0]).toMatchObject({
    activeState: 'inactive',
    answers: stopped,
  });
});

test('a requested start is not lost if the list of units does not show yet that the unit is stopping', async () => {
  await begin(1);
  const { systemd } = cluster.machine(1);
  systemd.script('a.service', { stopMs: 10_000 });
  await cluster.write('a.service', sleeper);
  const old = await systemd.listUnits();
  const listUnits = systemd.listUnits.bind(systemd);
  systemd.listUnits = async () => old;
  await systemd.stop('a.service');
  await cluster.changeCounters('a.service', (unit) =>
    bumpRestartsOnMachines('starts', unit, { machines: ['m1'], kept: new Set(['m1']) }),
  );
  systemd.listUnits = listUnits;
  await cluster.clock.advance(60_000);
  expect(jobsOf(1, 'a.service')).toEqual(['start', 'stop', 'start']);
  expect(await cluster.where('a.service')).toEqual([1]);
});

test('a musterd that starts during a restart answers no assignment until that is over', async () => {
  await begin(1);
  const machine = cluster.machine(1);
  const answers = async (): Promise<number | undefined> =>
    (await cluster.states('a.service'))[0]?.answers;
  machine.systemd.script('a.service', { stopMs: 60_000 });
  await cluster.write('a.service', sleeper);
  await cluster.changeCounters('a.service', bumpRestartCounter);
  await machine.kill();
  machine.start();
  await cluster.clock.advance(5_000);
  expect(await answers()).toBe(0);
  await cluster.clock.advance(60_000);
  expect(await answers()).toBe(machine.registry.agent.snapshot().assignments[0]?.modRevision);
});
