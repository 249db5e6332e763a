import { undoFailedRevisions } from '@muster/control/projects/atomic-undo';
import { planChangeRetry } from '@muster/control/rolling-updates/plan-retry';
import { silentLog } from '@muster/registry/fake-registry';
import { createExplainer } from '@muster/scheduler/explain/explainer';
import { ProjectCluster, service, template } from './project-cluster.ts';
import type { Units } from './project-cluster.ts';

const defaults = { overlays: [] };
const stay = ['a', 'b'].map((name) => service(name));
const stayed = { a: 'v1', b: 'v1' };

let cluster: ProjectCluster;

beforeEach(async () => {
  cluster = new ProjectCluster(3);
  const context = { explainer: createExplainer(), clock: cluster.clock, log: silentLog() };
  for (const machine of cluster.machines) {
    machine.overrides = {
      scheduler: {
        whileLeading: ({ view }, signal) =>
          undoFailedRevisions({ ...context, units: machine.registry.units }, view, signal),
      },
    };
  }
  await cluster.start();
  await cluster.clock.advance(15_000);
});

afterEach(() => cluster.stop());

async function aMinuteLater() {
  await cluster.clock.advance(60_000);
  return { ...(await cluster.progress()), programs: await cluster.programs() };
}

describe('a failed revision drops a unit that an unfinished one has changed', () => {
  async function deploy(lines: string) {
    const mail = (program: string) => service('mail', program, lines);
    await cluster.apply({ units: [...stay, service('web'), mail('v1')], defaults });
    const web = service('web', 'missing');
    await cluster.apply({ units: [...stay, web, mail('v2')], atomic: false, defaults });
    await cluster.begin({ units: [...stay, web], defaults });
    return aMinuteLater();
  }

  test('it is rolled back with that unit', async () => {
    expect(await deploy('')).toMatchObject({
      state: 'done',
      undoes: { number: 3 },
      programs: { web: 'v1', mail: 'v1' },
    });
  });

  test('it stays if that unit may have converted data', async () => {
    expect(await deploy('Sticky=yes')).toMatchObject({
      number: 3,
      notUndone: 'Sticky=yes does not allow downgrading mail.service',
    });
  });
});

describe('a new version needs a secret that is not set', () => {
  async function deployAndSetSecret(units: (program: string) => Units, program: string) {
    await cluster.apply({ units: [...stay, ...units('v1')], defaults });
    const needing = units(program).map(({ file, ...unit }) => ({
      ...unit,
      ...(file && { file: file.replace('[Service]', '[Service]\nLoadCredential=key') }),
    }));
    await cluster.begin({ units: [...stay, ...needing], defaults });
    expect(await aMinuteLater()).toMatchObject({
      number: 2,
      notUndone: 'it goes on when the secret key is set',
    });
    await cluster.setCredential('key', 'value');
    return aMinuteLater();
  }

  const single = (program: string): Units => [service('web', program)];
  const pool = (program: string): Units => template('web', 2, program, 'Check=tcp:80');

  test.each([
    ['a single unit', single, { web: 'v2' }],
    ['a template with a check', pool, { 'web@1': 'v2', 'web@2': 'v2' }],
  ])('%s goes on when the secret is set', async (_, units, programs) => {
    expect(await deployAndSetSecret(units, 'v2')).toMatchObject({
      number: 2,
      state: 'done',
      programs: { ...stayed, ...programs },
    });
  });

  test('it is rolled back if it fails with the secret too', async () => {
    expect(await deployAndSetSecret(pool, 'missing')).toMatchObject({
      state: 'done',
      undoes: { number: 2, why: expect.stringContaining('203/EXEC') },
    });
  });
});

describe('a service without a check crashes while a migration runs', () => {
  async function deploy(lines: string, more: { atomic?: boolean } = {}) {
    await cluster.apply({ units: [...stay, service('worker')], defaults });
    const file = `[Service]\nType=oneshot\nExecStart=/bin/sleep 300\n[X-Fleet]\nOnce=yes\n${lines}\n`;
    const job = { name: 'migrate.service', file, desiredState: 'launched' } as const;
    await cluster.begin({ units: [...stay, service('worker', 'missing'), job], defaults, ...more });
    return (await aMinuteLater()).programs;
  }

  test('it gets its last working version without waiting for that', async () => {
    expect(await deploy('')).toMatchObject({ worker: 'v1' });
  });

  test('it stays down if the migration has Rollback=no', async () => {
    expect(await deploy('Rollback=no')).not.toHaveProperty('worker');
  });

  test('it stays down with atomic: false', async () => {
    expect(await deploy('', { atomic: false })).not.toHaveProperty('worker');
  });
});

test("one unit's unset secret does not keep another's crash from being rolled back", async () => {
  await cluster.apply({ units: [...stay, service('web')], defaults });
  const mail = service('mail', 'v1', '[Service]\nLoadCredential=key');
  await cluster.begin({ units: [...stay, service('web', 'missing'), mail], defaults });
  expect(await aMinuteLater()).toMatchObject({ state: 'done', undoes: { number: 2 } });
});

test('a leftover that the failed revision was to prune outlives the rollback', async () => {
  await cluster.apply({ units: [...stay, service('web'), service('old')], defaults });
  await cluster.apply({ units: [...stay, service('web')], prune: false, defaults });
  await cluster.begin({ units: [...stay, service('web', 'missing')], prune: true, defaults });
  const after = await aMinuteLater();
  expect(after).toMatchObject({ undoes: { number: 3 }, programs: { web: 'v1', old: 'v1' } });
});

test('a retry of an unfinished undo does not repeat a job that it is about to destroy', async () => {
  await cluster.apply({ units: [...stay, service('web')], defaults });
  const job = (program: string): Units[number] => ({
    name: 'migrate.service',
    file: `[Service]\nType=oneshot\nExecStart=/bin/${program}\n[X-Fleet]\nOnce=yes\n`,
    desiredState: 'launched',
  });
  await cluster.apply({ units: [...stay, service('web', 'v2'), job('true')], defaults });
  await cluster.apply({ units: [...stay, service('web', 'v2'), job('false')], defaults });
  await cluster.begin({ undo: 1, defaults });
  await cluster.clock.advance(500);
  const snapshot = await cluster.snapshot();
  expect(snapshot.units.has('migrate.service')).toBe(true);
  expect(planChangeRetry(snapshot, { project: 'shop' }, { by: 'kim' }).restarts).toEqual([]);
});
