import { FakeTraffic } from '@muster/sim/in-memory/fake-traffic';
import { ProjectCluster, programIn, template } from './project-cluster.ts';

jest.setTimeout(120_000);

const routed = 'Ports=auto\nRoute=http://shop.test\nMinReadySec=1s';
const blueGreen = 'Strategy=blue-green';

let cluster: ProjectCluster;
let traffic: FakeTraffic;

const web = (count: number, program: string, more = '') => ({
  units: template('web', count, program, `${routed}\nRouteErrorLimit=5%\n${more}`),
});

async function start(machines: number, count: number, more = ''): Promise<void> {
  cluster = new ProjectCluster(machines);
  traffic = new FakeTraffic(cluster);
  traffic.errorShare = (file) => (programIn(file) === 'bad' ? 0.2 : 0.03);
  await cluster.start();
  await cluster.clock.advance(15_000);
  expect(await cluster.apply(web(count, 'v1', more))).toMatchObject({ state: 'done' });
}

afterEach(() => cluster.stop());

async function programsLater(): Promise<string[]> {
  await cluster.clock.advance(60_000);
  return Object.values(await cluster.programs()).sort();
}

/** Follows the rollout to its successful end, and returns the stored result of the check. */
async function verdict(): Promise<string | undefined> {
  const view = await cluster.machine(1).registry.units.cluster();
  let result: string | undefined;
  const unsubscribe = view.onChange(() => {
    result = view.snapshot().changes.get('web@.service')?.requests[0]?.errorCheck?.result ?? result;
  });
  expect(await cluster.rollout().finally(unsubscribe)).toMatchObject({ state: 'done' });
  return result;
}

describe.each([
  { what: 'a rolling update', machines: 2, count: 3, more: '' },
  { what: 'a restart of the only instance', machines: 1, count: 1, more: '' },
  { what: 'a move of the only instance', machines: 3, count: 1, more: '' },
  { what: 'a blue-green update', machines: 2, count: 2, more: blueGreen },
])('in $what', ({ machines, count, more }) => {
  beforeEach(() => start(machines, count, more));

  test('a version that fails every fifth request is rolled back, and a fix passes', async () => {
    traffic.poll(await cluster.snapshot());
    expect(await cluster.apply(web(count, 'bad', more))).toMatchObject({
      state: 'stuck',
      why: expect.stringMatching(
        /2\d of 1\d\d responses were 5xx, and \d+ of [1-9]\d+ with the old/,
      ),
    });
    expect(await programsLater()).toEqual(Array(count).fill('v1'));
    await cluster.begin(web(count, 'v2', more));
    expect(await verdict()).toBe('passed');
  });

  test('neither an idle site nor errors of both versions cause a rollback [nightly]', async () => {
    traffic.rate = 0;
    await cluster.begin(web(count, 'v2', more));
    expect(await verdict()).toBe('too-few');
    traffic.rate = 20;
    traffic.errorShare = () => 0.3;
    traffic.poll(await cluster.snapshot());
    await cluster.begin(web(count, 'v3', more));
    expect(await verdict()).toBe('passed');
  });
});

test('an outage that begins during a rolling update causes no rollback', async () => {
  await start(2, 3);
  let polls = 0;
  traffic.errorShare = (file) => {
    if (programIn(file) === 'v2') polls ||= traffic.polls;
    return Number(polls > 0 && traffic.polls > polls + 3);
  };
  await cluster.begin(web(3, 'v2'));
  expect(await verdict()).toBe('passed');
});

test.each(['', blueGreen])(
  'added instances are rolled back too, by a new leader [nightly] %s',
  async (more) => {
    await start(3, 2, more);
    traffic.rate = 0;
    await cluster.begin(web(5, 'bad', more));
    await cluster.clock.advance(20_000);
    const { leader } = await cluster.snapshot();
    const machine = cluster.machines.find(({ id }) => id === leader?.machine);
    await machine?.kill(4_000);
    cluster.store.expireLease(machine?.id ?? '');
    await cluster.clock.advance(500);
    machine?.start();
    traffic.rate = 20;
    await cluster.clock.advance(30_000);
    expect(await programsLater()).toEqual(Array(5).fill('v1'));
  },
);

test('with Rollback=no the update stays halted, although the instance is healthy', async () => {
  await start(2, 3, 'Rollback=no');
  await cluster.apply(web(3, 'bad', 'Rollback=no'));
  traffic.rate = 0;
  await programsLater();
  expect(await programsLater()).toEqual(['bad', 'v1', 'v1']);
  expect(await cluster.progress()).toMatchObject({ state: 'stuck' });
  const { polls } = traffic;
  const { state } = await cluster.apply(web(3, 'v1', 'Rollback=no'));
  expect([state, traffic.polls]).toEqual(['done', polls]);
});

test('CanarySec= extends the check', async () => {
  await start(2, 2);
  await cluster.begin(web(2, 'v2', 'CanarySec=2min'));
  await cluster.clock.advance(80_000);
  traffic.errorShare = (file) => Number(programIn(file) === 'v2');
  expect(await programsLater()).toEqual(['v1', 'v1']);
});

test('no proxy is asked without the option, or for a change that restarts nothing', async () => {
  await start(1, 2);
  await cluster.apply(web(2, 'v1', 'RouteReuse=yes'));
  await cluster.apply({ units: template('web', 2, 'bad', routed) });
  expect([await programsLater(), traffic.polls]).toEqual([['bad', 'bad'], 0]);
});

test('two updates of one template do not wait for each other', async () => {
  await start(2, 3);
  for (const instances of [[1, 2], [3]]) {
    const file = web(3, `v2-${instances[0]}`).units[0]?.file ?? '';
    await cluster.byHand(
      ...instances.map((n) => ({ name: `web@${n}.service`, file, replace: true, rolling: true })),
    );
  }
  expect(await programsLater()).toEqual(['v2-1', 'v2-1', 'v2-3']);
  expect([traffic.polls > 0, (await cluster.snapshot()).changes.size]).toEqual([true, 0]);
});

test('an instance that a second apply adds during the check is rolled back too', async () => {
  await start(2, 2);
  traffic.rate = 0;
  for (const count of [2, 3]) {
    await cluster.begin(web(count, 'bad'));
    await cluster.clock.advance(10_000);
  }
  traffic.rate = 20;
  expect(await programsLater()).toEqual(['v1', 'v1', 'v1']);
});

describe.each(['', blueGreen])('a second apply during the check %s', (more) => {
  test.each([
    ['another bad version', 'worse', ''],
    ['a change without a restart', 'bad', 'RouteTimeoutSec=4min'],
  ])('does not let the errors pass with %s', async (_, program, line) => {
    await start(1, 1, more);
    traffic.errorShare = (file) => (programIn(file) === 'v1' ? 0 : 0.2);
    traffic.rate = 5;
    await cluster.begin(web(1, 'bad', more));
    await cluster.clock.advance(15_000);
    const rollout = await cluster.apply(web(1, program, `${more}\n${line}`));
    expect(rollout).toMatchObject({ state: 'stuck', why: expect.stringContaining('were 5xx') });
    expect(await programsLater()).toEqual(['v1']);
  });
});

test('an undo is not checked, so that an outage cannot take it back', async () => {
  await start(1, 1);
  await cluster.apply(web(1, 'v2'));
  traffic.errorShare = (file) => Number(programIn(file) === 'v1');
  expect(await cluster.apply({ undo: 0 })).toMatchObject({ state: 'done' });
});
