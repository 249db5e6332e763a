// suite: nightly
import { applyProject } from '@muster/control/projects/apply-project';
import { destroyUnits } from '@muster/control/units/destroy-units';
import { previewRestoreAcceptance } from '@muster/core/acceptance/preview';
import type { ProjectApplyRequest } from '@muster/protocol/bodies';
import { createExplainer } from '@muster/scheduler/explain/explainer';
import { RestoredCluster } from './restored-cluster.ts';
import type { Backup } from './restored-cluster.ts';

jest.setTimeout(60_000);

type Files = Readonly<Record<string, string>>;
const text = (version: number, service = '', fleet = ''): string =>
  `[Service]\nExecStart=/bin/app ${version}\n${service}\n[X-Fleet]\nMachineID=m2\n${fleet}\n`;
const app = (version: number): Files => ({ 'app.service': text(version) });
const job = (version: number): Files => ({
  'job.service': text(version, 'Type=oneshot', 'Once=yes'),
});
const origin = { by: 'test' };

let cluster: RestoredCluster;
beforeEach(async () => {
  cluster = new RestoredCluster(2);
  await cluster.start();
});
afterEach(() => cluster.stop());

async function request(body: ProjectApplyRequest): Promise<void> {
  const { units } = cluster.machine(1).registry;
  await applyProject({ units, explainer: createExplainer(), origin }, 'shop', body);
  await cluster.clock.advance(40_000);
}

/** Returns a backup for each write that follows. */
async function apply(files: Files): Promise<Backup[]> {
  const backups: Backup[] = [];
  cluster.onCommit = () => void backups.push(cluster.store.backup());
  const desiredState = 'launched' as const;
  const units = Object.entries(files).map(([name, file]) => ({ name, file, desiredState }));
  await request({ units, prune: true });
  cluster.onCommit = () => undefined;
  return backups;
}

/** Restores the first backup in which such a key has changed. Returns the jobs since then. */
async function restore(
  backups: readonly Backup[],
  pattern: RegExp,
  back = cluster.machines,
): Promise<() => string[]> {
  const valueIn = (backup?: Backup): string | undefined =>
    backup?.keys.find(({ key }) => pattern.test(key))?.value;
  const backup = backups.find(
    (each) => valueIn(each) !== valueIn(backups[0]) && !valueIn(each)?.includes('"run":null'),
  );
  if (backup === undefined) throw new Error(`no backup has a new ${pattern}`);
  await cluster.restore(backup);
  const jobs = cluster.watchJobs();
  await cluster.bringBack(back);
  return jobs;
}

const stored = /project\/shop$/;
const assigned = (name: string): RegExp => new RegExp(`assign.*/m2/${name}`);
const done = async (): Promise<unknown> => (await cluster.snapshot()).projects.get('shop')?.done;
const fileOfApp = async (): Promise<unknown> =>
  (await cluster.machine(2).systemd.files()).get('app.service');

describe.each([
  ['yet to create', stored],
  ['assigned', assigned('job')],
])('a migration that the rollout has %s does not run', (_, moment) => {
  test('after an undo', async () => {
    await apply(app(1));
    const backups = await apply({ ...app(2), ...job(2) });
    await apply(app(1));
    const jobs = await restore(backups, moment);
    expect((await cluster.preview()).join()).toMatch(/job.service \w+ starts/);
    await request({ undo: 0, prune: true });
    const preview = previewRestoreAcceptance(await cluster.snapshot());
    expect(preview).toMatchObject({ copies: [], rolling: [], rollouts: [], undone: ['shop'] });
    await cluster.accept(60_000);
    expect([jobs(), await cluster.kept(), await done()]).toEqual([[], [], [1, 3]]);
  });

  test('after the end of a project that has no earlier revision', async () => {
    const backups = await apply(job(1));
    await request({ destroy: true });
    const jobs = await restore(backups, moment);
    await request({ destroy: true });
    expect(await cluster.preview()).toEqual([]);
    await cluster.accept();
    expect([jobs(), await done()]).toEqual([[], undefined]);
  });
});

test.each([
  ['app', app, ['start app.service m2']],
  ['job', job, []],
])(
  'the undone file of %s does not start, although it is assigned',
  async (name, files, started) => {
    await apply(files(1));
    const backups = await apply(files(2));
    await request({ destroy: true });
    const jobs = await restore(backups, assigned(name));
    await request({ undo: 0 });
    await cluster.accept(60_000);
    expect([jobs().filter((each) => each.includes('start')), await done()]).toEqual([
      started,
      [1, 3],
    ]);
  },
);

test('the instances of a lost machine start elsewhere without the undone file', async () => {
  const web = (version: number): Files =>
    Object.fromEntries(
      [1, 2, 3, 4].map((i) => [`web@${i}.service`, `[Service]\nExecStart=/bin/web ${version}\n`]),
    );
  await apply(web(1));
  const backups = await apply(web(2));
  await apply(web(1));
  const jobs = await restore(backups, assigned('web'), [cluster.machine(1)]);
  await request({ undo: 0 });
  await cluster.accept(90_000);
  const types = jobs().map((each) => each.split(' ')[0]);
  expect([types, await cluster.kept(), await done()]).toEqual([['start', 'start'], [], [1, 3]]);
});

test('what runs as the backup has it goes back, but only after the hold', async () => {
  await apply(app(1));
  const first = await fileOfApp();
  const jobs = await restore(await apply({ ...app(2), 'new.service': text(2) }), assigned('new'));
  await request({ undo: 0, prune: true });
  expect(await cluster.preview()).toContain('new.service m2 stops');
  expect([jobs(), previewRestoreAcceptance(await cluster.snapshot()).rolling]).toEqual([
    [],
    ['app.service'],
  ]);
  await cluster.accept(60_000);
  expect([await fileOfApp(), await cluster.where('new.service'), await done()]).toEqual([
    first,
    [],
    [1, 3],
  ]);
});

test('kept units stay until they are released', async () => {
  await apply(app(1));
  const first = await fileOfApp();
  const backups = await apply({ ...app(2), 'new.service': text(2) });
  await apply({ ...app(3), 'new.service': text(3) });
  const jobs = await restore(backups, assigned('app'));
  await request({ undo: 0, prune: true });
  await cluster.accept(60_000);
  expect([jobs(), await cluster.kept()]).toEqual([[], ['app.service m2', 'new.service m2']]);
  await cluster.replace('app.service');
  await cluster.clock.advance(60_000);
  expect(jobs().filter((each) => each.includes('start'))).toHaveLength(1);
  expect([await fileOfApp(), await cluster.kept()]).toEqual([first, ['new.service m2']]);
});

test.each(['stop', 'destroy'])('an earlier %s during the hold stands', async (verb) => {
  const name = 'app.service';
  await apply(app(1));
  const jobs = await restore(await apply(app(2)), assigned('app'));
  const { units } = cluster.machine(1).registry;
  const unit = (await cluster.snapshot()).units.get(name);
  if (verb === 'destroy' || !unit) await destroyUnits(units, [name], origin);
  else {
    const file = (await cluster.snapshot()).files.get(unit.hash) ?? '';
    const set = {
      ...unit,
      file,
      desiredState: 'loaded' as const,
      restarts: 1,
      origin: { by: 'operator' },
    };
    await units.write([{ name, expect: unit.modRevision, set }]);
  }
  await cluster.clock.advance(1_000);
  await request({ undo: 0 });
  expect(await cluster.preview()).toEqual([`${name} m2 stops`]);
  await cluster.accept(60_000);
  expect([[...new Set(jobs())], await done()]).toEqual([[`stop ${name} m2`], [1, 3]]);
});

test('an undo claims the host of its route during the hold', async () => {
  const routed = (version: number): Files => ({
    'app.service': text(version, '', `Ports=auto\nCheck=none\nRoute=v${version}.test`),
  });
  await apply(routed(1));
  const backups = await apply(routed(2));
  await apply(routed(1));
  const jobs = await restore(backups, /unit\/app/);
  const { units } = cluster.machine(1).registry;
  const lastClaim = await units.lastClaim();
  await request({ undo: 0, prune: true });
  expect(await units.lastClaim()).toBeGreaterThan(lastClaim);
  await cluster.accept(60_000);
  const { routes, addresses } = await cluster.snapshot();
  expect(routes.get('v1.test')).toMatchObject({ project: 'shop', paths: [{ path: '/' }] });
  const address = addresses.get('app.service')?.get('m2');
  expect(address).toMatchObject({ isUp: true, routes: [{ host: 'v1.test' }] });
  expect(jobs()).toEqual([]);
});

test('a unit that is destroyed after the undo stays so, until a new revision changes it', async () => {
  const both = (version: number): Files => ({ ...app(version), 'other.service': text(version) });
  await apply(both(1));
  const jobs = await restore(await apply(both(2)), assigned('app'));
  await request({ undo: 0 });
  await destroyUnits(cluster.machine(1).registry.units, ['app.service'], origin);
  await cluster.clock.advance(1_000);
  expect(await cluster.preview()).toEqual(['app.service m2 stops']);
  await cluster.accept(90_000);
  expect([jobs().filter((each) => each.includes('start app')), await done()]).toEqual([[], [1, 3]]);
  const { units, releases } = await cluster.snapshot();
  expect([units.has('app.service'), releases.size]).toEqual([false, 0]);
  await apply(both(3));
  expect(await cluster.where('app.service')).toHaveLength(1);
});

test.each([
  ['app', app, ['start app.service m2']],
  ['job', job, []],
])(
  'with After=, the undone file of %s does not start in an undo to an older revision',
  async (name, files, started) => {
    const unit = `${name}.service`;
    const both = (version: number): Files => ({
      [unit]: `[Unit]\nAfter=db.service\n${files(version)[unit]}`,
      'db.service': text(version, '', 'MinReadySec=10s'),
    });
    await apply(both(1));
    await apply(both(2));
    const backups = await apply(both(3));
    await request({ destroy: true });
    const jobs = await restore(backups, assigned(name));
    await request({ undo: 1 });
    await cluster.accept(90_000);
    expect(jobs().filter((each) => each.includes(`start ${unit}`))).toEqual(started);
    expect(await done()).toEqual([1, 2, 4]);
  },
);
