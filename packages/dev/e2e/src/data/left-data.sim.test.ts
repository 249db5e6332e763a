import { planMetadata } from '@muster/control/machines/plan-metadata';
import { renderLeftData } from '@muster/control/render/left-data';
import { destroyUnits } from '@muster/control/units/destroy-units';
import { StoreFullError } from '@muster/core/runtime/errors';
import { createExplainer } from '@muster/scheduler/explain/explainer';
import { ProjectCluster, service } from '../projects/project-cluster.ts';

jest.setTimeout(120_000);

let cluster: ProjectCluster;
const db = (fleet: string, directory = 'db') =>
  service('db', 'v1', `${fleet}\n[Service]\nStateDirectory=${directory}`);
const planText = async (request: Parameters<ProjectCluster['plan']>[0]) =>
  JSON.stringify(await cluster.plan(request));
const leftData = async () => renderLeftData(await cluster.snapshot(), cluster.clock.now()).entries;

beforeEach(async () => {
  cluster = new ProjectCluster(2);
  await cluster.start();
});
afterEach(() => cluster.stop());

test('an apply that asks for another machine stops a stateful unit, and says so', async () => {
  await cluster.apply({ units: [db('MachineID=m1')] });
  const stops = 'it stops, because it has to stay with its data';
  expect(await planText({ units: [db('MachineID=m2\nSticky=no')] })).not.toContain(stops);
  const units = [db('MachineID=m2')];
  expect(await planText({ units })).toContain(stops);
  await cluster.apply({ units });
  await cluster.clock.advance(10_000);
  expect(await cluster.machine(2).up()).toEqual([]);
});

test('a unit that gets its directory with a move has left no data', async () => {
  const runningUnits = () => Promise.all([1, 2].map((n) => cluster.machine(n).up()));
  await cluster.apply({ units: [service('db', 'v1', 'MachineID=m1')] });
  expect(await runningUnits()).toEqual([['db.service'], []]);

  await cluster.apply({ units: [db('MachineID=m2')] });
  await cluster.clock.advance(10_000);
  expect(await runningUnits()).toEqual([[], ['db.service']]);
  expect(await leftData()).toEqual([]);
});

test('a plan says that the data of a destroyed unit stay', async () => {
  await cluster.apply({ units: [db('')] });
  expect(await planText({ destroy: true })).toMatch(/its data stay on \S+, and only a unit/);
});

test('a unit that gets its old name back returns to where its data have moved meanwhile', async () => {
  const store = { ...db(''), name: 'store.service' };
  await cluster.apply({ units: [db('')] });
  await cluster.apply({ units: [store], prune: true });
  await cluster.byHand({ name: store.name, desiredState: 'inactive' });
  const expected = (await cluster.snapshot()).pins.get(store.name)?.modRevision ?? 0;
  const moved = { unit: store.name, pin: { machine: 'm2' }, expect: expected };
  await cluster.machine(1).registry.units.writePins([moved]);
  await cluster.apply({ units: [service('other', 'v1', 'MachineID=m2')], prune: true });
  await cluster.apply({ units: [db('')], prune: true });
  await cluster.clock.advance(5000);
  expect(await cluster.machine(2).up()).toEqual(['db.service']);
});

test.each(['by hand', 'in its project'])(
  'a plan knows the data that a unit has left %s',
  async (how) => {
    const other = service('other', 'v1', 'MachineID=m2');
    if (how === 'by hand') {
      await cluster.byHand(db('MachineID=m2'));
      await destroyUnits(cluster.machine(1).registry.units, ['db.service'], { by: 'operator' });
    } else await cluster.apply({ units: [db('MachineID=m2')] });
    await cluster.apply({ units: [other], prune: true });
    await cluster.clock.advance(5000);
    const units = [other, { ...db(''), name: 'store.service' }];
    expect((await cluster.plan({ units })).changes[0]?.placement?.machines).toEqual(['m2']);
    await cluster.apply({ units });
    expect(await cluster.machine(2).up()).toContain('store.service');
  },
);

test('a unit with data is destroyed although etcd is too full to note them in its pin', async () => {
  await cluster.byHand(db(''));
  const { units } = cluster.machine(1).registry;
  Object.assign(units, { writePins: () => Promise.reject(new StoreFullError('etcd is full')) });
  const results = await destroyUnits(units, ['db.service'], { by: 'operator' });
  expect(results).toMatchObject([{ result: 'destroyed' }]);
});

test('a unit that is renamed by hand returns to its data', async () => {
  await cluster.byHand(db('MachineID=m2'));
  await destroyUnits(cluster.machine(1).registry.units, ['db.service'], { by: 'operator' });
  await cluster.clock.advance(5000);
  await cluster.byHand({ ...db(''), name: 'store.service' });
  expect(await cluster.machine(2).up()).toEqual(['store.service']);
});

test.each([
  ['Sticky=yes', ['it stops, because it has to stay with its data']],
  ['', ['it stops, because it has to stay with its data']],
  ['Sticky=no', []],
])('a change of metadata under a unit with "%s"', async (fleet, texts) => {
  for (const machine of ['m1', 'm2']) {
    const settings = { machine, metadata: { disk: 'ssd' }, origin: { by: 'test' } };
    await cluster.machine(1).registry.units.writeSettings(settings, 0);
  }
  await cluster.apply({ units: [db(`${fleet}\nMachineMetadata=disk=ssd`)] });
  const snapshot = await cluster.snapshot();
  const warningsOf = (key: string) =>
    planMetadata(snapshot, createExplainer(), 'm1', new Map([[key, 'other']])).warnings;
  expect(warningsOf('zone')).toEqual([]);
  expect(warningsOf('disk').map(({ message }) => message)).toEqual(
    texts.map((text) => expect.stringContaining(text)),
  );
});

test('unchanged followers join and leave a backup group without a restart', async () => {
  const web = service('web', 'v1', 'MachineOf=db.service');
  const groupOfWeb = async () =>
    (await cluster.snapshot()).assignments.get(web.name)?.get('m1')?.backup;
  const jobsOfWeb = () =>
    JSON.stringify(cluster.machine(1).systemd.asked).split(web.name).length - 1;
  await cluster.setCredential('shop-backup.env', 'RESTIC_PASSWORD=a');
  await cluster.apply({ units: [db('Sticky=yes'), web] });
  await cluster.apply({ units: [db('Sticky=yes\nBackup=daily'), web] });
  expect(await groupOfWeb()).toEqual({
    unit: 'db.service',
    project: 'shop',
    paths: ['/var/lib/db'],
  });
  await cluster.apply({ units: [db('Sticky=yes\nBackup=no'), web] });
  expect(await groupOfWeb()).toBeUndefined();
  expect(jobsOfWeb()).toBe(1);
});
