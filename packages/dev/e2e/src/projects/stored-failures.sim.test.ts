import type { RolloutBody } from '@muster/protocol/bodies';
import { ProjectCluster, service, template } from './project-cluster.ts';
import type { Units } from './project-cluster.ts';

let cluster: ProjectCluster;
beforeEach(async () => {
  cluster = new ProjectCluster(3);
  await cluster.start();
});
afterEach(() => cluster.stop());

const name = 'web@1.service';
const web = (program: string, count = 3): Units => template('web', count, program, 'Rollback=yes');
const rowOf = ({ units }: RolloutBody): unknown => units.find(({ unit }) => unit === name);
const allGood = { 'web@1': 'v1', 'web@2': 'v1', 'web@3': 'v1' };

async function crash(unit: string): Promise<void> {
  const [machine = 0] = await cluster.where(unit);
  cluster.machine(machine).systemd.crash(unit);
}

describe('an instance that is rolled back', () => {
  beforeEach(() => cluster.apply({ units: web('v1') }));

  test('keeps the rollout stuck, which says so when it is up again', async () => {
    const rollout = await cluster.apply({ units: web('missing') });
    expect(await cluster.programs()).toEqual(allGood);
    expect(rollout).toMatchObject({ state: 'stuck', why: `${name}: 203/EXEC` });
    expect(rowOf(rollout)).toMatchObject({
      state: 'failed',
      failure: { code: 'failed', isStored: true, rollback: { state: 'done' } },
    });
    expect(rollout.units.filter((unit) => unit.hasLastGoodFile)).toHaveLength(3);
  });

  test('is reported if it fails with its last healthy version as well', async () => {
    for (const { systemd } of cluster.machines) systemd.script(name, { exitCode: 1 });
    expect(rowOf(await cluster.apply({ units: web('v2') }))).toMatchObject({
      failure: { rollback: { state: 'failed', reason: '1/FAILURE' } },
    });
  });

  test.each([
    ['stopped', () => cluster.byHand({ name, desiredState: 'loaded' })],
    ['destroyed', () => cluster.destroy(name)],
  ])('completes no revision when it is %s', async (_, happen) => {
    await cluster.apply({ units: web('missing') });
    await happen();
    await cluster.clock.advance(30_000);
    expect(await cluster.rollout()).toMatchObject({ state: 'stuck', completed: [1] });
    expect(await cluster.programs()).toEqual({ 'web@2': 'v1', 'web@3': 'v1' });
  });

  test('keeps the failed file from instances that a revision adds, stops or starts', async () => {
    await cluster.apply({ units: web('missing') });
    const stopped = web('missing', 4).map((unit) =>
      unit.name === 'web@2.service' ? { ...unit, desiredState: 'loaded' as const } : unit,
    );
    await cluster.apply({ units: stopped });
    expect(await cluster.programs()).toEqual({ 'web@1': 'v1', 'web@3': 'v1', 'web@4': 'v1' });
    expect(await cluster.apply({ units: web('missing', 4) })).toMatchObject({ state: 'stuck' });
    await cluster.clock.advance(5_000);
    expect(await cluster.programs()).toEqual({ ...allGood, 'web@4': 'v1' });
  });

  test('does not hold up an undo that leaves it behind', async () => {
    await cluster.apply({ units: web('missing', 4) });
    expect(await cluster.apply({ undo: 0 })).toMatchObject({ state: 'done' });
  });
});

test('After= and a prune wait for CanarySec=', async () => {
  const units = (program: string): Units => [
    service('db', program, 'CanarySec=30'),
    service('api', program, '[Unit]\nAfter=db.service'),
  ];
  await cluster.apply({ units: [...units('v1'), service('old')] });
  await cluster.begin({ units: units('v2'), prune: true });
  await cluster.clock.advance(25_000);
  expect(await cluster.programs()).toEqual({ api: 'v1', db: 'v2', old: 'v1' });
  expect(await cluster.rollout()).toMatchObject({ state: 'done' });
});

test('a new unit that crashes late is no successor until it is restarted', async () => {
  await cluster.apply({ units: [service('old')] });
  const units = [
    service('new', 'v1', '[Service]\nRestart=always'),
    service('slow', 'v1', 'MinReadySec=20'),
  ];
  await cluster.begin({ units, prune: true });
  await cluster.clock.advance(10_000);
  await crash('new.service');
  await cluster.clock.advance(60_000);
  expect((await cluster.rollout()).why).toContain('`musterctl restart new.service` tries it again');
  expect(await cluster.programs()).toMatchObject({ old: 'v1' });
  await cluster.byHand({ name: 'new.service', restart: true });
  expect(await cluster.rollout()).toMatchObject({ state: 'done' });
});

describe('with a check', () => {
  const checked = (count: number, health = 'fine'): Units =>
    template('web', count, 'v1', `Ports=80%i\nCheck=/up\n[Service]\nEnvironment=HEALTH=${health}`);

  async function makeUnhealthy(...numbers: readonly number[]): Promise<void> {
    for (const { prober } of cluster.machines)
      for (const number of numbers) prober.set(`web@${number}.service`, 'fails');
    await cluster.clock.advance(10_000);
  }

  test('a version that answers 500 is rolled back within CheckStartSec= and 15 s', async () => {
    await cluster.apply({ units: checked(3) });
    const began = cluster.clock.monotonic();
    const rollout = await cluster.apply({ units: checked(3, 'never') });
    expect(cluster.clock.monotonic() - began).toBeLessThan(45_000);
    expect(rollout.why).toMatch(/\/up: 500, for 30s \(CheckStartSec=\)$/);
    expect(rowOf(rollout)).toMatchObject({
      failure: { code: 'unhealthy', rollback: { state: 'done' } },
      hasLastGoodFile: true,
    });
  });

  test('a first deploy that is unhealthy is stuck', async () => {
    const { why } = await cluster.apply({ units: checked(1, 'never') });
    expect(why).toMatch(/^web@1.service: GET .*\/up: 500, for 30s \(CheckStartSec=\)$/);
  });

  test('dropped instances are not destroyed early while all are unhealthy', async () => {
    await cluster.apply({ units: checked(3) });
    await makeUnhealthy(1, 2, 3);
    await cluster.apply({ units: [...checked(1), service('new', 'missing')], prune: true });
    await cluster.clock.advance(30_000);
    expect(await cluster.programs()).toEqual(allGood);
  });

  test('dropped instances that are unhealthy do not keep the others from their turn', async () => {
    await cluster.apply({ units: checked(4) });
    await makeUnhealthy(3, 4);
    expect(await cluster.apply({ units: checked(2, 'better'), prune: true })).toMatchObject({
      state: 'done',
    });
  });
});
