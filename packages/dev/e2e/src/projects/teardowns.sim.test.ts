import { ProjectCluster, service, template } from './project-cluster.ts';
import type { Units } from './project-cluster.ts';

const down = '[Service]\nExecStop=/bin/down\nExecStop=/bin/sleep 2';
const defaults = { overlays: [] };

let cluster: ProjectCluster;

async function start(machines: number, units: Units): Promise<void> {
  cluster = new ProjectCluster(machines);
  await cluster.start();
  await cluster.clock.advance(15_000);
  expect(await cluster.apply({ units, defaults })).toMatchObject({ state: 'done' });
}

afterEach(() => cluster.stop());

/** Follows a rollout, and returns the most units on one machine and the fewest in the cluster. */
async function watch(request: Parameters<ProjectCluster['begin']>[0]) {
  await cluster.begin({ ...request, defaults });
  let [most, fewest] = [0, Infinity];
  for (;;) {
    await cluster.clock.advance(100);
    const listed = await Promise.all(cluster.machines.map(({ systemd }) => systemd.listUnits()));
    const counts = listed.map(
      (units) => units.filter(({ activeState }) => !/^(inactive|failed)$/.test(activeState)).length,
    );
    most = Math.max(most, ...counts);
    const active = listed.flat().filter(({ activeState }) => activeState === 'active');
    fewest = Math.min(fewest, active.length);
    const { state } = await cluster.progress();
    if (state !== 'rolling') return { state, most, fewest };
  }
}

test('the old unit ends first in a rename with an edit, and in its undo', async () => {
  await start(1, [service('old', 'v1', down)]);
  const units = [service('new', 'v2', down)];
  expect((await cluster.plan({ units, defaults })).changes).toMatchObject([
    { unit: 'new.service' },
    { unit: 'old.service', isFirst: true, endsBefore: 'new.service' },
  ]);
  expect(await watch({ units })).toMatchObject({ state: 'done', most: 1 });
  expect(await watch({ undo: 1 })).toMatchObject({ state: 'done', most: 1 });
  expect(await cluster.programs()).toEqual({ old: 'v1' });
});

test('a command that only signals the main process lets both run side by side', async () => {
  const kill = '[Service]\nExecStop=/bin/kill -QUIT $MAINPID';
  await start(1, [service('old', 'v1', kill)]);
  expect(await watch({ units: [service('new', 'v1', kill)] })).toMatchObject({ fewest: 1 });
});

test('a unit that gets another machine starts first', async () => {
  await start(2, [service('old', 'v1', down)]);
  expect(await watch({ units: [service('new', 'v1', down)] })).toMatchObject({
    fewest: 1,
    most: 1,
  });
});

test('instances are replaced one at a time, and a bad version halts that', async () => {
  await start(3, template('old', 3, 'v1', down));
  const bad = template('new', 3, 'missing', down);
  expect(await watch({ units: bad })).toEqual({ state: 'stuck', most: 1, fewest: 2 });
  expect(await watch({ undo: 1 })).toEqual({ state: 'done', most: 1, fewest: 2 });
  const good = template('new', 3, 'v2', down);
  expect(await watch({ units: good })).toEqual({ state: 'done', most: 1, fewest: 2 });
});

test('MaxUnavailable=0 refuses the downtime', async () => {
  await start(1, [service('old', 'v1', down)]);
  const units = [service('new', 'v1', `MaxUnavailable=0\n${down}`)];
  expect((await cluster.plan({ units, defaults })).refusals).toEqual([
    expect.stringContaining('only after the end of old.service'),
  ]);
});

test('a renamed socket waits for the old service, which keeps its port open', async () => {
  const pair = (name: string): Units => [
    service(name, 'v1', '[Service]\nExecStop=/bin/sleep 3'),
    { name: `${name}.socket`, file: '[Socket]\nListenStream=80\n', desiredState: 'launched' },
  ];
  await start(1, pair('old'));
  await cluster.begin({ units: pair('new'), defaults });
  const { systemd } = cluster.machine(1);
  while (systemd.peek('new.socket')?.activeState !== 'active') await cluster.clock.advance(100);
  expect(systemd.peek('old.service')?.activeState ?? 'inactive').toBe('inactive');
  expect(await cluster.rollout()).toMatchObject({ state: 'done' });
});

test('an old unit that is down counts until its file is gone, as a dependent can start it', async () => {
  await start(1, [service('old', 'v1', down)]);
  const { systemd } = cluster.machine(1);
  systemd.stopByHost('old.service');
  await cluster.clock.advance(5_000);
  systemd.outage(true);
  await cluster.begin({ units: [service('new', 'v1', down)], defaults });
  await cluster.clock.advance(2_000);
  expect([...(await cluster.snapshot()).units.keys()]).toEqual([]);
  systemd.outage(false);
  expect(await cluster.rollout()).toMatchObject({ state: 'done' });
  expect(await cluster.programs()).toEqual({ new: 'v1' });
});
