import { startsOfFailedTriggers } from '@muster/scheduler/rollouts/failed-triggers';
import { ProjectCluster, service, template } from './project-cluster.ts';
import type { Units } from './project-cluster.ts';

let cluster: ProjectCluster;

beforeEach(async () => {
  cluster = new ProjectCluster(1);
  await cluster.start();
  await cluster.clock.advance(15_000);
});

afterEach(() => cluster.stop());

function loaded(unit: Units[number]): Units[number] {
  return unit.desiredState === 'launched' ? { ...unit, desiredState: 'loaded' } : unit;
}

const api = (program: string, fleet = ''): Units => [loaded(service('api', program, fleet))];
const watched = 'Rollback=yes\nMinReadySec=6';
const systemd = () => cluster.machine(1).systemd;
const runOf = (name: string) => systemd().peek(name)?.invocationId;

async function activate(units: Units, ...names: string[]): Promise<void> {
  expect(await cluster.apply({ units })).toMatchObject({ state: 'done' });
  for (const name of names) await systemd().startByHost(name);
  await cluster.clock.advance(10_000);
}

test('a running daemon is restarted once for each change, and stays loaded', async () => {
  await activate(api('v1'), 'api.service');
  for (const units of [api('v2'), api('v3')]) {
    const [before, jobs] = [runOf('api.service'), cluster.jobs];
    expect((await cluster.plan({ units })).changes).toMatchObject([
      { isRestarted: true, to: 'loaded', warnings: [] },
    ]);
    expect(await cluster.apply({ units })).toMatchObject({ state: 'done' });
    expect(runOf('api.service')).not.toBe(before);
    expect(cluster.jobs).toBe(jobs + 1);
    expect((await cluster.plan({ units })).changes).toEqual([]);
  }
  expect((await cluster.snapshot()).changes.size).toBe(0);
});

test('a daemon that does not run is not started, even after an earlier update', async () => {
  await activate(api('v1'), 'api.service');
  await cluster.apply({ units: api('v2') });
  systemd().exit('api.service');
  await cluster.clock.advance(2000);
  const { jobs } = cluster;
  expect(await cluster.apply({ units: api('v3') })).toMatchObject({ state: 'done' });
  expect(cluster.jobs).toBe(jobs);
});

test('a change that needs no restart causes none', async () => {
  await activate(api('v1'), 'api.service');
  expect(await cluster.apply({ units: api('v1', 'MinReadySec=1') })).toMatchObject({
    state: 'done',
  });
  expect(cluster.jobs).toBe(0);
});

test('the service of a timer is not restarted', async () => {
  const file = '[Timer]\nOnCalendar=yearly\n';
  const timer = { name: 'api.timer', file, desiredState: 'launched' } as const;
  await activate([...api('v1'), timer], 'api.service');
  const before = runOf('api.service');
  await cluster.apply({ units: [...api('v2'), timer] });
  expect(runOf('api.service')).toBe(before);
});

test.each(['missing', 'sh -c "sleep 3; exit 1"'])(
  'the failing version %s is rolled back, also when it is applied again',
  async (program) => {
    await activate(api('v1', watched), 'api.service');
    for (let attempt = 0; attempt < 2; attempt += 1) {
      const rollout = await cluster.apply({ units: api(program, watched) });
      expect(rollout).toMatchObject({ state: 'stuck', stuckAt: { unit: 'api.service' } });
      await cluster.clock.advance(20_000);
      expect(await cluster.programs()).toEqual({ api: 'v1' });
      expect(await cluster.progress()).toMatchObject({ state: 'stuck' });
      expect(await cluster.apply({ undo: 1 })).toMatchObject({ state: 'done' });
    }
  },
);

test('a fix starts the daemon that a bad version has taken down', async () => {
  await activate(api('v1'), 'api.service');
  expect(await cluster.apply({ units: api('missing') })).toMatchObject({ state: 'stuck' });
  expect(await cluster.apply({ units: api('v2') })).toMatchObject({ state: 'done' });
  expect(await cluster.programs()).toEqual({ api: 'v2' });
});

test('instances take turns, so that a bad version reaches only one', async () => {
  const web = (program: string): Units => template('web', 3, program, 'MinReadySec=6').map(loaded);
  await activate(web('v1'), 'web@1.service', 'web@2.service', 'web@3.service');
  const bad = web('sh -c "sleep 3; exit 1"');
  expect(await cluster.apply({ units: bad })).toMatchObject({ state: 'stuck' });
  expect(await cluster.programs()).toEqual({ 'web@2': 'v1', 'web@3': 'v1' });
  expect(await cluster.apply({ units: web('v2') })).toMatchObject({ state: 'done' });
  expect(await cluster.programs()).toEqual({ 'web@1': 'v2', 'web@2': 'v2', 'web@3': 'v2' });
});

test('a socket that has hit its limit is started only if its service has got a file since', async () => {
  const socket = (port: number): Units[number] => {
    const file = `[Socket]\nListenStream=${port}\n`;
    return { name: 'api.socket', file, desiredState: 'launched' };
  };
  const startsAfter = async (units: Units) => {
    await cluster.apply({ units });
    const snapshot = await cluster.snapshot();
    const failed = [...(snapshot.states.get('api.socket') ?? [])].map(
      ([id, state]) => [id, { ...state, result: 'service-start-limit-hit' }] as const,
    );
    const states = new Map(snapshot.states).set('api.socket', new Map(failed));
    const revisions = [...(snapshot.projectRevisions.get('shop')?.values() ?? [])].slice(-1);
    return revisions.flatMap((revision) =>
      startsOfFailedTriggers({ ...snapshot, states }, revision, [...snapshot.units.values()]),
    );
  };
  await activate([...api('v1'), socket(80)]);
  expect(await startsAfter([...api('v2'), socket(80)])).toMatchObject([
    { name: 'api.socket', set: { perMachine: { [cluster.machine(1).id]: { starts: 1 } } } },
  ]);
  expect(await startsAfter([...api('v2'), socket(81)])).toEqual([]);
});
