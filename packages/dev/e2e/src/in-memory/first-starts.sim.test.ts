import type { LoadedUnit } from '@muster/core/interfaces/systemd';
import { MemoryCluster } from '@muster/sim/in-memory/cluster';
import { FakeSystemd } from '@muster/systemd/fake/fake';

class CountingSystemd extends FakeSystemd {
  lists = 0;
  finds = 0;
  /** Can delay the answer of `findUnits`, or make it fail. */
  beforeFind: () => Promise<void> = () => Promise.resolve();
  /** The shutdown has begun, but no unit has been stopped yet. */
  isAboutToStop = false;

  override listUnits(): Promise<readonly LoadedUnit[]> {
    this.lists += 1;
    return super.listUnits();
  }

  override async findUnits(names: readonly string[]): Promise<readonly LoadedUnit[]> {
    this.finds += 1;
    await this.beforeFind();
    return super.findUnits(names);
  }

  override async isStopping(): Promise<boolean> {
    return this.isAboutToStop;
  }
}

const sleeper = '[Service]\nExecStart=/bin/sleep infinity\n';
let cluster: MemoryCluster;
let systemd: CountingSystemd;

beforeEach(async () => {
  cluster = new MemoryCluster(1);
  systemd = new CountingSystemd(cluster.clock);
  cluster.machine(1).systemd = systemd;
  await cluster.start();
  await cluster.write('old.service', sleeper);
  systemd.lists = 0;
  systemd.finds = 0;
});
afterEach(() => cluster.stop());

const jobsOf = (name: string): string[] =>
  systemd.asked.filter(({ unit }) => unit === name).map(({ type }) => type);

/** Calls `act` when the first state of the unit has been written to etcd. */
function onFirstState(name: string, act: () => void): void {
  cluster.onCommit = (keys) => {
    if (!keys.some((key) => key.endsWith(`/state/m1/${name}`))) return;
    cluster.onCommit = () => undefined;
    act();
  };
}

test('a new unit is started once and reported before the other units are listed', async () => {
  const before = await cluster.states('old.service');
  let listsUntilReported = -1;
  onFirstState('new.service', () => (listsUntilReported = systemd.lists));
  await cluster.write('new.service', sleeper);
  expect(listsUntilReported).toBe(0);
  expect(jobsOf('new.service')).toEqual(['start']);
  expect(await cluster.states('new.service')).toMatchObject([{ activeState: 'active' }]);
  expect(await cluster.states('old.service')).toEqual(before);
});

test('a unit with Restart=always that is stopped right after its report is started again', async () => {
  onFirstState('new.service', () => systemd.exit('new.service'));
  await cluster.write('new.service', `${sleeper}Restart=always\n`);
  expect(jobsOf('new.service')).toEqual(['start', 'start']);
  expect(await cluster.where('new.service')).toEqual([1]);
});

test('it stays down if it was stopped with a unit of the host that it is bound to', async () => {
  systemd.addHostUnit('host.service', 'fragment');
  onFirstState('new.service', () => {
    systemd.exit('new.service');
    systemd.exit('host.service');
  });
  await cluster.write('new.service', `${sleeper}Restart=always\n[Unit]\nBindsTo=host.service\n`);
  expect(jobsOf('new.service')).toEqual(['start']);
  expect(await cluster.where('new.service')).toEqual([]);
});

test('a new unit does not go ahead while another one waits for its next attempt', async () => {
  systemd.addHostUnit('db.service', 'mask');
  await cluster.write('db.service', sleeper);
  await cluster.clock.advance(10_000);
  const { finds } = systemd;
  await cluster.write('new.service', sleeper);
  expect(systemd.finds).toBe(finds);
  expect(await cluster.where('new.service')).toEqual([1]);
});

test('a new unit is not started while the machine shuts down', async () => {
  systemd.isAboutToStop = true;
  await cluster.write('new.service', sleeper);
  expect(systemd.finds).toBe(1);
  expect(jobsOf('new.service')).toEqual([]);
});

test('a new unit is not started without its credential', async () => {
  await cluster.write('new.service', `${sleeper}LoadCredential=key\n`);
  expect(jobsOf('new.service')).toEqual([]);
  expect(await cluster.states('new.service')).toMatchObject([
    { problem: expect.stringContaining('key is not set') },
  ]);
});

test('a new unit that is destroyed while systemd is asked about it is not started', async () => {
  let answer = (): void => undefined;
  systemd.beforeFind = () => new Promise((resolve) => (answer = resolve));
  await cluster.write('new.service', sleeper);
  await cluster.destroy('new.service');
  answer();
  await cluster.clock.advance(1_500);
  expect(systemd.finds).toBe(1);
  expect(jobsOf('new.service')).toEqual([]);
});

test.each([1, 2])(
  'if question %i about a new unit fails, it still starts once',
  async (failing) => {
    systemd.beforeFind = async () => {
      if (systemd.finds === failing) throw new Error('no answer');
    };
    await cluster.write('new.service', sleeper);
    expect(systemd.finds).toBe(failing);
    expect(jobsOf('new.service')).toEqual(['start']);
    expect(await cluster.states('new.service')).toMatchObject([{ activeState: 'active' }]);
  },
);

test.each([
  ['is started again', '', ['start', 'start']],
  ['and OnPartition=stop stays down', '[X-Fleet]\nOnPartition=stop\n', ['start', 'stop']],
])('without etcd, a new unit with Restart=always %s', async (_, options, jobs) => {
  await cluster.write('new.service', `${sleeper}Restart=always\n${options}`);
  cluster.store.outage(true, 'm1');
  await cluster.clock.advance(30_000);
  if (options === '') systemd.exit('new.service');
  await cluster.clock.advance(30_000);
  expect(jobsOf('new.service')).toEqual(jobs);
});
