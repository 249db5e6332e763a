import type { LoadedUnit } from '@muster/core/interfaces/systemd';
import { MemoryCluster } from '@muster/sim/in-memory/cluster';
import type { FakeSystemd } from '@muster/systemd/fake/fake';

const sleeper = '[Service]\nExecStart=/bin/sleep infinity\n';
const job = '[Service]\nType=oneshot\nExecStart=/bin/sleep 5\n';
const broken = '[Service]\nType=exec\nExecStart=/nonexistent\n';
const needsDb = '[Unit]\nRequires=db.service\n';
let cluster: MemoryCluster;
let systemd: FakeSystemd;

beforeEach(async () => {
  cluster = new MemoryCluster(1);
  ({ systemd } = cluster.machine(1));
  await cluster.start();
});
afterEach(() => cluster.stop());

const isUp = (name: string): boolean => systemd.peek(name)?.activeState === 'active';
const startsOf = (name: string): number =>
  systemd.asked.filter(({ unit, type }) => unit === name && type === 'start').length;

/** The fake passes no stop on by itself, so the tests name all units that systemd would stop. */
async function stopTogether(...names: string[]): Promise<void> {
  for (const name of names) systemd.stopByHost(name);
  await cluster.clock.advance(20_000);
}

async function startByHost(name: string): Promise<void> {
  void systemd.startByHost(name);
  await cluster.clock.advance(1_500);
}

async function launchPair(lines = needsDb): Promise<void> {
  await cluster.write('db.service', sleeper);
  await cluster.write('app.service', sleeper + lines);
}

test.each([
  ['Requires=', 'db.service', sleeper, needsDb],
  ['Requisite=', 'db.service', sleeper, '[Unit]\nRequisite=db.service\n'],
  ['BindsTo=', 'db.service', sleeper, '[Unit]\nBindsTo=db.service\n'],
  ['PartOf=', 'all.target', '[Unit]\nDescription=a\n', '[Unit]\nPartOf=all.target\n'],
  ['StopPropagatedFrom=', 'db.service', sleeper, '[Unit]\nStopPropagatedFrom=db.service\n'],
  ['PropagatesStopTo=', 'db.service', `${sleeper}[Unit]\nPropagatesStopTo=app.service\n`, ''],
  ['RequiredBy=', 'db.service', `${sleeper}[Install]\nRequiredBy=app.service\n`, ''],
  ['an alias', 'pg.service', `${sleeper}[Install]\nAlias=db.service\n`, needsDb],
  ['a slice', 'a.slice', '[Slice]\nTasksMax=9\n', 'Slice=a-b.slice\n'],
  ['a mount', 'srv.mount', '[Mount]\nWhat=tmpfs\nWhere=/srv\n', 'WorkingDirectory=/srv/app\n'],
])('a unit that went down by %s returns with the other one', async (_, other, file, lines) => {
  await cluster.write(other, file);
  await cluster.write('app.service', sleeper + lines);
  systemd.script('app.service', { stopsWith: [other] });
  await cluster.write(other, file, 'loaded');
  await cluster.clock.advance(60_000);
  expect([isUp(other), isUp('app.service')]).toEqual([false, false]);
  await cluster.write(other, file);
  expect(isUp('app.service')).toBe(true);
});

test('it returns at once each time, and neither flaps nor counts as crashed', async () => {
  await launchPair();
  for (let i = 0; i < 8; i += 1) {
    await stopTogether('app.service', 'db.service');
    expect((await cluster.states('app.service'))[0]).not.toHaveProperty('crash');
    await startByHost('db.service');
    expect(isUp('app.service')).toBe(true);
  }
  expect((await cluster.states('app.service'))[0]).not.toHaveProperty('flapping');
});

test('a unit that a person has stopped stays down when its dependency returns', async () => {
  await launchPair();
  await stopTogether('app.service');
  await stopTogether('db.service');
  await startByHost('db.service');
  expect(isUp('app.service')).toBe(false);
});

test.each([
  ['after', true],
  ['during', false],
])('a musterd that is away %s the stop starts the unit later', async (_, seesStop) => {
  await launchPair();
  if (!seesStop) await cluster.machine(1).kill();
  await stopTogether('app.service', 'db.service');
  if (seesStop) await cluster.machine(1).kill();
  await startByHost('db.service');
  cluster.machine(1).start();
  await cluster.clock.advance(20_000);
  expect(isUp('app.service')).toBe(true);
});

test('a chain returns through a unit that is only loaded', async () => {
  await cluster.write('db.service', sleeper);
  await cluster.write('pool.service', sleeper + needsDb, 'loaded');
  await cluster.write('app.service', `${sleeper}[Unit]\nRequires=pool.service\n`);
  await stopTogether('app.service', 'pool.service', 'db.service');
  expect(isUp('db.service')).toBe(false);
  await startByHost('db.service');
  expect(isUp('app.service')).toBe(true);
});

test('Restart=always does not undo a stop further down the chain', async () => {
  await launchPair();
  await cluster.write('web.service', `${sleeper}Restart=always\n[Unit]\nRequires=app.service\n`);
  for (const unit of ['app.service', 'web.service'])
    systemd.script(unit, { stopsWith: ['db.service'] });
  await cluster.write('db.service', sleeper, 'loaded');
  await cluster.clock.advance(60_000);
  expect(isUp('db.service')).toBe(false);
  await cluster.write('db.service', sleeper);
  expect(isUp('web.service')).toBe(true);
});

test('a unit returns when the job that conflicts with it has ended', async () => {
  await launchPair();
  systemd.addHostUnit('backup.service', 'fragment');
  await stopTogether('backup.service');
  await cluster.write('db.service', `${sleeper}[Unit]\nConflicts=backup.service\n`);
  systemd.addHostUnit('backup.service', 'fragment');
  await stopTogether('app.service', 'db.service');
  expect([isUp('db.service'), isUp('app.service')]).toEqual([false, false]);
  await stopTogether('backup.service');
  expect([isUp('db.service'), isUp('app.service')]).toEqual([true, true]);
});

test.each(['launched', 'loaded'] as const)(
  'a start that has failed for a %s dependency is made up for after its fix',
  async (desiredState) => {
    await cluster.write('db.service', broken, desiredState);
    await cluster.write('app.service', sleeper + needsDb);
    await cluster.write('job.service', job + needsDb);
    await cluster.clock.advance(60_000);
    expect(startsOf('app.service')).toBe(1);
    await cluster.write('db.service', sleeper, desiredState);
    await cluster.clock.advance(60_000);
    expect(isUp('app.service')).toBe(true);
    expect(startsOf('job.service')).toBe(2);
  },
);

test('a job with Once=yes that has failed for a dependency runs once after its fix', async () => {
  await cluster.write('db.service', broken);
  await cluster.write('job.service', `${job}${needsDb}[X-Fleet]\nOnce=yes\n`);
  await cluster.clock.advance(60_000);
  await cluster.write('db.service', sleeper);
  await cluster.clock.advance(60_000);
  expect(startsOf('job.service')).toBe(2);
  expect(await cluster.states('job.service')).toMatchObject([{ mark: { stage: 'succeeded' } }]);
});

test('a finished job is not repeated', async () => {
  await cluster.write('db.service', sleeper);
  await cluster.write('job.service', job + needsDb);
  await cluster.clock.advance(10_000);
  await stopTogether('db.service');
  await startByHost('db.service');
  expect(startsOf('job.service')).toBe(1);
});

test('a part of a target returns if the target is removed', async () => {
  await cluster.write('all.target', '[Unit]\nDescription=a\n');
  await cluster.write('app.service', `${sleeper}[Unit]\nPartOf=all.target\n`);
  systemd.script('app.service', { stopsWith: ['all.target'] });
  await cluster.destroy('all.target');
  await cluster.clock.advance(5_000);
  expect([isUp('app.service'), startsOf('app.service')]).toEqual([true, 2]);
});

test('a unit returns whose queued start has failed while its dependency kept crashing', async () => {
  await launchPair('[Unit]\nBindsTo=db.service\n');
  const listUnits = systemd.listUnits.bind(systemd);
  const show = async (states: Record<string, Partial<LoadedUnit>>): Promise<void> => {
    systemd.listUnits = async () =>
      (await listUnits()).map((unit) => ({ ...unit, ...states[unit.name] }));
    await cluster.clock.advance(1_500);
  };
  const starting = { activeState: 'activating', subState: 'start', job: 'start' };
  await show({ 'db.service': starting, 'app.service': { activeState: 'inactive', job: 'start' } });
  systemd.stopByHost('app.service');
  await show({ 'db.service': starting });
  await show({});
  expect(isUp('app.service')).toBe(true);
});
