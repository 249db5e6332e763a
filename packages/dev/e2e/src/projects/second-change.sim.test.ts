import { bumpRestartCounter } from '@muster/core/model/restart-counters';
import type { MemoryMachine } from '@muster/sim/in-memory/cluster';
import { ProjectCluster } from './project-cluster.ts';
import type { Units } from './project-cluster.ts';

let cluster: ProjectCluster;
let machine: MemoryMachine;
beforeEach(async () => {
  cluster = new ProjectCluster(1);
  await cluster.start();
  machine = cluster.machine(1);
});
afterEach(() => cluster.stop());

type Unit = Units[number];
const launched = (name: string, file: string): Unit => ({ name, file, desiredState: 'launched' });
const loaded = (name: string, file: string): Unit => ({ name, file, desiredState: 'loaded' });
const daemon = '[Service]\nExecStart=/bin/daemon\n';

async function apply(...units: Unit[]): Promise<void> {
  expect(await cluster.apply({ units })).toMatchObject({ state: 'done' });
  await cluster.clock.advance(2_000);
}

const peek = (unit: string) => machine.systemd.peek(unit);
const jobsOf = (unit: string): string[] =>
  machine.systemd.asked.filter((job) => job.unit === unit).map(({ type }) => type);

describe('a unit whose stop command changes', () => {
  const db = (seconds: number) =>
    launched('db.service', `${daemon}ExecStop=/bin/sleep ${seconds}\n`);
  const app = `[Unit]\nRequires=db.service\n${daemon}`;

  async function beginChange(...others: Unit[]): Promise<void> {
    await apply(db(20), ...others);
    await cluster.begin({ units: [db(1), ...others] });
    await cluster.clock.advance(5_000);
  }

  test('keeps its old file until it has stopped, and costs one reload', async () => {
    await beginChange();
    const { reloads } = machine.systemd;
    expect(peek('db.service')).toMatchObject({ activeState: 'deactivating' });
    expect(machine.systemd.texts.get('db.service')).toContain('sleep 20');
    expect(await cluster.rollout()).toMatchObject({ state: 'done' });
    expect(peek('db.service')?.startedWith).toContain('sleep 1\n');
    expect(machine.systemd.reloads).toBeLessThanOrEqual(reloads + 1);
  });

  test.each([launched, loaded])('comes back with its dependents after a crash', async (state) => {
    await apply(db(20), state('app.service', app));
    await machine.systemd.startByHost('app.service');
    await beginChange(state('app.service', app));
    expect(await machine.up()).not.toContain('app.service');
    await machine.kill(30_000);
    machine.start();
    await cluster.clock.advance(30_000);
    expect(peek('db.service')?.startedWith).toContain('sleep 1\n');
    expect(peek('app.service')).toMatchObject({ activeState: 'active' });
    expect(jobsOf('db.service')).toEqual(['start', 'stop', 'restart']);
  });

  test('starts with its old file if etcd is away after the stop', async () => {
    await beginChange();
    cluster.store.outage(true);
    await cluster.clock.advance(120_000);
    expect(peek('db.service')).toMatchObject({ activeState: 'active' });
  });

  test('is up again after a rollback during its stop', async () => {
    await beginChange();
    await apply(db(20));
    expect(peek('db.service')).toMatchObject({ activeState: 'active' });
  });

  test('is stopped by its old file also if it is to stay down', async () => {
    await apply(db(20));
    await cluster.begin({ units: [{ ...db(1), desiredState: 'loaded' }] });
    await cluster.clock.advance(5_000);
    expect(machine.systemd.texts.get('db.service')).toContain('sleep 20');
    expect(await cluster.rollout()).toMatchObject({ state: 'done' });
    expect(machine.systemd.texts.get('db.service')).toContain('sleep 1\n');
    expect(await machine.up()).toEqual([]);
  });

  test('gets its new file although the old stop fails', async () => {
    await beginChange(launched('app.service', app));
    await machine.systemd.kill('db.service');
    expect(await cluster.rollout()).toMatchObject({ state: 'done' });
    expect(peek('db.service')?.startedWith).toContain('sleep 1\n');
  });
});

describe('a job that runs', () => {
  const file = (version: number) =>
    `[Service]\nType=oneshot\nEnvironment=V=${version}\nExecStart=/bin/sleep 60\n`;
  const timer = launched('job.timer', '[Timer]\nOnCalendar=2099-01-01\n');
  const written = () => machine.systemd.texts.get('job.service');

  async function changeDuringRun(): Promise<void> {
    await apply(timer, loaded('job.service', file(1)));
    machine.systemd.queueStartByHost('job.service');
    await cluster.clock.advance(2_000);
    await apply(timer, loaded('job.service', file(2)));
  }

  test('gets its new file after the run, for which the rollout does not wait', async () => {
    await changeDuringRun();
    expect(written()).toContain('V=1');
    expect((await cluster.progress()).units).toMatchObject([
      { unit: 'job.service', state: 'done', reason: expect.stringContaining('old file') },
    ]);
    await cluster.clock.advance(60_000);
    expect(written()).toContain('V=2');
    expect([jobsOf('job.service'), jobsOf('job.timer')]).toEqual([[], ['start']]);
  });

  test('can be stopped', async () => {
    await changeDuringRun();
    await cluster.changeCounters('job.service', bumpRestartCounter);
    await cluster.clock.advance(2_000);
    expect([jobsOf('job.service'), written()]).toEqual([['stop'], expect.stringContaining('V=2')]);
  });

  test('pauses its timer for one run if its runs leave no gap', async () => {
    await changeDuringRun();
    await machine.kill(60_000);
    machine.systemd.queueStartByHost('job.service');
    machine.start();
    await cluster.clock.advance(20_000);
    expect(jobsOf('job.timer')).toEqual(['start', 'stop']);
    await cluster.clock.advance(60_000);
    expect(written()).toContain('V=2');
    expect(peek('job.timer')).toMatchObject({ activeState: 'active' });
  });

  test('finishes first if it is launched, also without a rolling update', async () => {
    await cluster.write('job.service', file(1));
    await cluster.write('job.service', file(2));
    await cluster.clock.advance(30_000);
    expect([jobsOf('job.service'), written()]).toEqual([['start'], expect.stringContaining('V=1')]);
    await cluster.clock.advance(60_000);
    expect(peek('job.service')?.startedWith).toContain('V=2');
  });
});

describe('a launched oneshot that hangs', () => {
  async function fixAfterHang(options: string): Promise<void> {
    const version = (command: string) =>
      launched('a.service', `[Service]\nType=oneshot\nExecStart=${command}\n${options}`);
    await apply(version('/bin/true'));
    for (const command of ['/bin/sleep 9999', '/bin/fixed']) {
      await cluster.begin({ units: [version(command)] });
      await cluster.clock.advance(20_000);
    }
  }

  test('gets its fix at once if it sets something up', async () => {
    await fixAfterHang('RemainAfterExit=yes\nExecStop=/bin/undo\n');
    expect(peek('a.service')?.startedWith).toContain('/bin/fixed');
    expect(await cluster.progress()).toMatchObject({ state: 'done' });
  });

  test('is waited for if it is a job, and the rollout says how to end the run', async () => {
    await fixAfterHang('');
    expect((await cluster.progress()).units).toMatchObject([
      { reason: expect.stringContaining('`musterctl restart a.service` ends that run') },
    ]);
  });
});

describe('a socket whose service runs', () => {
  const socket = (port: number) => launched('api.socket', `[Socket]\nListenStream=${port}\n`);
  const slow = `${daemon}ExecStop=/bin/sleep 5\n`;

  test.each([
    ['changed', [socket(80)]],
    ['new', []],
  ])('starts between the stop and the start of that service if it is %s', async (_, before) => {
    await apply(...before, launched('api.service', slow));
    const earlier = machine.systemd.asked.length;
    await apply(socket(81), launched('api.service', slow));
    expect(machine.systemd.asked.slice(earlier).slice(-3)).toMatchObject([
      { unit: 'api.service', type: 'stop' },
      { unit: 'api.socket' },
      { unit: 'api.service', type: 'start' },
    ]);
    expect(await machine.up()).toEqual(['api.service', 'api.socket']);
  });
});

test.each([
  ['app.slice', '[Slice]\nTasksMax='],
  ['app.target', '[Unit]\nJobTimeoutSec='],
])('%s is changed without a restart, which would reach its members', async (name, start) => {
  await apply(launched(name, `${start}100\n`));
  await apply(launched(name, `${start}200\n`));
  expect([jobsOf(name), peek(name)?.text]).toEqual([['start', 'start'], `${start}200\n`]);
});

test('a new version waits for a job that conflicts with what it requires', async () => {
  const backup = '[Unit]\nConflicts=db.service\n[Service]\nType=oneshot\nExecStart=/bin/sleep 60\n';
  const units = (version: number) => [
    launched('db.service', daemon),
    launched('app.service', `[Unit]\nRequires=db.service\n${daemon}Environment=V=${version}\n`),
    loaded('backup.service', `${backup}[X-Fleet]\nMachineOf=db.service\n`),
  ];
  await apply(...units(1));
  machine.systemd.queueStartByHost('backup.service');
  for (const unit of ['app.service', 'db.service']) machine.systemd.stopByHost(unit);
  await cluster.clock.advance(2_000);
  await cluster.begin({ units: units(2) });
  await cluster.clock.advance(30_000);
  expect([jobsOf('app.service'), jobsOf('db.service')]).toEqual([['start'], ['start']]);
  await cluster.clock.advance(40_000);
  expect(peek('app.service')?.startedWith).toContain('V=2');
  expect(await cluster.progress()).toMatchObject({ state: 'done' });
});

test('a plan stays valid when a socket starts its service', async () => {
  const units = (version: number) => [
    launched('api.socket', '[Socket]\nListenStream=/run/api\n'),
    loaded('api.service', `${daemon}Environment=V=${version}\n`),
  ];
  await apply(...units(1));
  const { id } = await cluster.plan({ units: units(2) });
  machine.systemd.queueStartByHost('api.service');
  await cluster.clock.advance(2_000);
  const plan = await cluster.plan({ units: units(2) });
  expect(plan).toMatchObject({ id, changes: [{ isRestarted: true }] });
});

test('a service with Restart=always is a daemon, although a timer starts it', async () => {
  const units = (version: number) => [
    launched('poll.timer', '[Timer]\nOnCalendar=2099-01-01\n'),
    loaded('poll.service', `${daemon}Restart=always\nEnvironment=V=${version}\n`),
  ];
  await apply(...units(1));
  machine.systemd.queueStartByHost('poll.service');
  await cluster.clock.advance(2_000);
  await apply(...units(2));
  expect(peek('poll.service')?.startedWith).toContain('V=2');
});

test('the plan announces no restart of a slice that stays up', async () => {
  const slice = (tasks: number) => launched('app.slice', `[Slice]\nTasksMax=${tasks}\n`);
  await apply(slice(10));
  const { changes } = await cluster.plan({ units: [slice(20)] });
  expect(changes).toMatchObject([{ action: 'update', isRestarted: false }]);
});
