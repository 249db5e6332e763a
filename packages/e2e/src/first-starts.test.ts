import { MemoryCluster } from './in-memory.ts';

const sleeper = '[Service]\nExecStart=/bin/sleep infinity\n';
let cluster: MemoryCluster;
let systemd: ReturnType<MemoryCluster['machine']>['systemd'];

beforeEach(async () => {
  cluster = new MemoryCluster(1);
  ({ systemd } = cluster.machine(1));
  await cluster.start();
  await cluster.write('old.service', sleeper);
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
  const lists = jest.spyOn(systemd, 'listUnits');
  let listsUntilReported = -1;
  onFirstState('new.service', () => (listsUntilReported = lists.mock.calls.length));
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

test('a new unit does not go ahead while another one waits for its next attempt', async () => {
  systemd.addHostUnit('db.service', 'mask');
  await cluster.write('db.service', sleeper);
  await cluster.clock.advance(10_000);
  const finds = jest.spyOn(systemd, 'findUnits');
  await cluster.write('new.service', sleeper);
  expect(finds).not.toHaveBeenCalled();
  expect(await cluster.where('new.service')).toEqual([1]);
});

test('a new unit is not started while the machine shuts down', async () => {
  jest.spyOn(systemd, 'isStopping').mockResolvedValue(true);
  await cluster.write('new.service', sleeper);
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
  const late = new Promise<never[]>((resolve) => (answer = () => resolve([])));
  const finds = jest.spyOn(systemd, 'findUnits').mockReturnValueOnce(late);
  await cluster.write('new.service', sleeper);
  await cluster.destroy('new.service');
  answer();
  await cluster.clock.advance(1_500);
  expect(finds).toHaveBeenCalledTimes(1);
  expect(jobsOf('new.service')).toEqual([]);
});

test.each([1, 2])(
  'if question %i about a new unit fails, it still starts once',
  async (failing) => {
    const find = systemd.findUnits.bind(systemd);
    let calls = 0;
    jest.spyOn(systemd, 'findUnits').mockImplementation((names) => {
      calls += 1;
      return calls === failing ? Promise.reject(new Error('no answer')) : find(names);
    });
    await cluster.write('new.service', sleeper);
    expect(calls).toBe(failing);
    expect(jobsOf('new.service')).toEqual(['start']);
    expect(await cluster.states('new.service')).toMatchObject([{ activeState: 'active' }]);
  },
);
