import { ProjectCluster, service, template } from './project-cluster.ts';
import type { Units } from './project-cluster.ts';

let cluster: ProjectCluster;
beforeEach(async () => {
  cluster = new ProjectCluster(3);
  await cluster.start();
});
afterEach(() => cluster.stop());

const name = 'app.service';
const app = (program: string): Units[number] =>
  service('app', program, 'MachineID=m3\nMinReadySec=20');

async function loseMachine(): Promise<void> {
  await cluster.machine(3).kill();
  cluster.store.expireLease('m3');
}

const ways = [
  ['is stopped', () => cluster.byHand({ name, desiredState: 'loaded' })],
  ['is unloaded', () => cluster.byHand({ name, desiredState: 'inactive' })],
  ['is destroyed', () => cluster.destroy(name)],
  ['is replaced by hand', () => cluster.byHand({ ...app('mine'), replace: true })],
  ['loses its machine', loseMachine],
] as const;

describe.each([
  ['has failed', 'missing'],
  ['has not been up for long', 'v2'],
])('a changed unit that %s', (_, program) => {
  test.each(ways)('and %s completes no revision, and nothing is pruned', async (_how, happen) => {
    await cluster.apply({ units: [app('v1'), service('old', 'v1', 'MachineID=m1')] });
    await cluster.begin({ units: [app(program)], prune: true });
    await cluster.clock.advance(3_000);
    await happen();
    await cluster.clock.advance(60_000);
    expect(await cluster.rollout()).toMatchObject({
      state: 'stuck',
      stuckAt: { unit: name },
      completed: [1],
    });
    expect(await cluster.programs()).toMatchObject({ old: 'v1' });
    expect(await cluster.apply({ undo: 0 })).toMatchObject({ state: 'done', restores: 1 });
  });
});

test('the start that the rollout names completes it', async () => {
  await cluster.begin({ units: [app('v1')] });
  await cluster.clock.advance(1_000);
  await cluster.byHand({ name, desiredState: 'loaded' });
  expect((await cluster.rollout()).why).toBe(
    'app.service: it was stopped, and its new file has to run first: `musterctl start app.service`',
  );
  await cluster.byHand({ name, desiredState: 'launched' });
  expect(await cluster.rollout()).toMatchObject({ state: 'done' });
});

test('a directory that wants the failed unit stopped is completed', async () => {
  await cluster.apply({ units: [app('v1')] });
  await cluster.apply({ units: [app('missing')] });
  const stopped = { ...app('missing'), desiredState: 'loaded' as const };
  expect(await cluster.apply({ units: [stopped] })).toMatchObject({ state: 'done' });
});

test('one available instance is enough if the others are stopped', async () => {
  await cluster.apply({ units: template('web', 2) });
  await cluster.begin({ units: template('web', 2, 'v2') });
  await cluster.clock.advance(500);
  await cluster.byHand({ name: 'web@2.service', desiredState: 'loaded' });
  expect(await cluster.rollout()).toMatchObject({ state: 'done' });
});

test('a template without a number does not become available by the end of its instances', async () => {
  await cluster.apply({ units: template('web', null) });
  await cluster.byHand({ name: 'web@7.service', desiredState: 'launched' });
  await cluster.apply({ units: template('web', null, 'missing') });
  await cluster.destroy('web@7.service');
  await cluster.clock.advance(10_000);
  expect((await cluster.rollout()).why).toContain('web@.service: it has no instance any more');
  expect(await cluster.apply({ units: template('web', 0, 'missing') })).toMatchObject({
    state: 'done',
  });
});

test('a rollout waits for the failover of a unit that is not yet available with its file', async () => {
  await cluster.apply({ units: ['a', 'b', 'c'].map((each) => service(each)) });
  await cluster.begin({ units: ['a', 'b', 'c'].map((each) => service(each, 'v2')) });
  await cluster.clock.advance(500);
  await loseMachine();
  expect(await cluster.rollout()).toMatchObject({ state: 'done' });
});

describe('a template without a number, whose only instance has failed', () => {
  const instance = 'web@7.service';
  const web = (program: string): Units => template('web', null, program, 'MachineID=m3');
  const stop = (): Promise<void> => cluster.byHand({ name: instance, desiredState: 'loaded' });
  beforeEach(async () => {
    await cluster.apply({ units: web('v1') });
    await cluster.byHand({ name: instance, desiredState: 'launched' });
    await cluster.apply({ units: web('missing') });
  });

  test.each([
    ['is stopped', stop],
    ['is destroyed', () => cluster.destroy(instance)],
    ['loses its machine', loseMachine],
  ])('and %s, is undone', async (_, happen) => {
    await happen();
    expect(await cluster.apply({ undo: 0 })).toMatchObject({ state: 'done', restores: 1 });
  });

  test('and is stopped, is completed by another file, but not by a reset', async () => {
    await stop();
    expect(await cluster.apply({ units: web('missing'), reset: true })).toMatchObject({
      state: 'stuck',
    });
    expect(await cluster.apply({ units: web('v2') })).toMatchObject({ state: 'done' });
  });
});

test('a crash from before its adoption does not hold a unit against the rollout', async () => {
  const mine = service('mine', 'v1', 'MachineID=m1\n[Service]\nRestart=always');
  await cluster.apply({ units: [service('old')] });
  await cluster.byHand(mine);
  await cluster.clock.advance(60_000);
  cluster.machine(1).systemd.crash(mine.name);
  await cluster.clock.advance(60_000);
  expect((await cluster.snapshot()).states.get(mine.name)?.get('m1')).toMatchObject({
    activeState: 'active',
    crash: {},
  });
  expect(await cluster.apply({ units: [mine], adopt: true, prune: true })).toMatchObject({
    state: 'done',
  });
});
