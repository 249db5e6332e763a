import { missingSetupOf } from '@muster/core/status/checklist';
import type { ClusterProblemsBody } from '@muster/protocol/bodies';
import { idOf, MadeUpCluster } from '../testing/made-up-cluster.ts';
import { RoutedCluster } from '../testing/routed-cluster.ts';

let made: MadeUpCluster;

beforeEach(async () => {
  made = await MadeUpCluster.open(3, 0);
});
afterEach(() => made.api.close());

async function read(): Promise<ClusterProblemsBody> {
  const path = `/v1/causes?afterRevision=${made.api.cluster.store.revision}`;
  return JSON.parse((await made.api.request('GET', path)).text);
}
const item = async (wanted: string) => (await read()).notSetUp?.find(({ code }) => code === wanted);
const patch = (path: string, body: object) => made.api.request('PATCH', path, { body });

test('a cluster that was set up by hand lacks only what it can have, which is no problem', async () => {
  expect(await read()).toMatchObject({
    total: 0,
    notSetUp: [{ code: 'alerts' }],
  });
});

test.each([
  [true, ['alerts', 'backups', 'firewall', 'encryption']],
  [false, ['alerts', 'firewall']],
])('after init, a cluster with managesEtcd=%s lacks %j', async (managesEtcd, codes) => {
  await read();
  const snapshot = (await made.api.cluster.units.cluster()).snapshot();
  const items = missingSetupOf(snapshot, Date.now(), { hasAuthority: true, managesEtcd });
  expect(items.map(({ code }) => code)).toEqual(codes);
});

test('a heartbeat alone is no receiver of alerts', async () => {
  expect((await patch('/v1/notify', { heartbeat: 'http://127.0.0.1:9/' })).status).toBe(200);
  expect(await item('alerts')).toBeDefined();
  await patch('/v1/notify', { webhook: 'http://127.0.0.1:9/' });
  expect(await item('alerts')).toBeUndefined();
});

test('the internal CA is reported until each host has its own certificate', async () => {
  const routed = new RoutedCluster(made);
  routed.startProxies();
  expect(await item('certificates')).toBeDefined();
  routed.startShop();
  routed.certify(89, 'internal');
  expect(await item('certificates')).toBeDefined();
  routed.certify(89, 'own');
  expect(await item('certificates')).toBeUndefined();
});

test('a sticky unit needs both the option and a storage', async () => {
  const addSticky = (unit: string, lines: string): void => {
    made.addUnit(unit, 0, { fleet: `Sticky=yes\n${lines}` });
    made.api.cluster.store.put(`/muster/home/${unit}`, JSON.stringify({ machine: idOf(0) }));
  };
  addSticky('db.service', 'Backup=daily');
  addSticky('replica.service', 'Backup=no');
  addSticky('cache.service', 'Backup=off');
  addSticky('files.service', 'MachineOf=db.service');
  expect(await item('data')).toMatchObject({
    title: 'a backup of db.service',
    remedy: expect.stringContaining('secret set PROJECT-backup.env'),
  });
  addSticky('wiki.service', '');
  expect(await item('data')).toMatchObject({
    title: expect.stringContaining('wiki.service'),
    remedy: expect.stringContaining('Backup=daily'),
  });
});

test('items are dismissed by their codes, until the list is emptied', async () => {
  new RoutedCluster(made).startProxies();
  const dismissedAfter = async (body: object) => {
    await patch('/v1/cluster', body);
    return (await read()).notSetUp
      ?.filter(({ isDismissed }) => isDismissed)
      .map(({ code }) => code);
  };
  expect((await patch('/v1/cluster', { dismiss: ['alert'] })).status).toBe(400);
  expect(await dismissedAfter({ dismiss: ['alerts'] })).toEqual(['alerts']);
  expect(await dismissedAfter({ placement: 'pack' })).toEqual(['alerts']);
  expect(await dismissedAfter({ dismiss: ['all'] })).toEqual(['certificates', 'alerts']);
  expect(await dismissedAfter({ dismiss: [] })).toEqual([]);
});

test('the advice for a Compose project names its service and its syntax', async () => {
  for (const unit of ['wiki-db.service', 'wiki-compose.target']) {
    made.addUnit(unit, 0, { fleet: 'Sticky=yes\n[X-Compose]\nService=db' });
    made.api.cluster.store.put(`/muster/home/${unit}`, JSON.stringify({ machine: idOf(0) }));
  }
  expect(await item('data')).toMatchObject({
    title: 'a backup of wiki-db.service',
    remedy: expect.stringContaining('x-muster'),
  });
});
