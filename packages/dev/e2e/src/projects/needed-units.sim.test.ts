import { setCredential } from '@muster/control/credentials/write-credential';
import { ProjectCluster, service, template } from './project-cluster.ts';
import type { Units } from './project-cluster.ts';

let cluster: ProjectCluster;
beforeEach(async () => {
  cluster = new ProjectCluster(1);
  await cluster.start();
});
afterEach(() => cluster.stop());

const has = (text: string): unknown => expect.stringContaining(text);
const sticky = 'Sticky=yes\n[Service]\nStateDirectory=data%i';
const database = (name = 'db', secret = 'url') =>
  service(name, 'v1', `Ports=auto\nGenerateSecret=${secret} app:{random}@{host}:{port}\n${sticky}`);
const after = (name: string) => service('web', 'v1', `[Unit]\nAfter=${name}.service`);
const loading = (secret = 'url') => service('web', 'v1', `[Service]\nLoadCredential=${secret}`);
const refusals = async (...units: Units) => (await cluster.plan({ units, prune: true })).refusals;

test.each(['[Unit]\nAfter', '[Unit]\nRequires', 'MachineOf'])(
  'a sticky unit stays while another one names it in %j',
  async (option) => {
    const web = service('web', 'v1', `${option}=db.service`);
    await cluster.apply({ units: [database(), web] });
    expect(await refusals(web)).toContainEqual(
      has('db.service has data and would be destroyed, but it is a dependency of web.service'),
    );
    await expect(cluster.begin({ units: [web], prune: true })).rejects.toThrow('say --force');
    expect(await refusals(service('web'))).toEqual([]);
  },
);

test('a followed project removes it with one forced apply, which the next sync accepts', async () => {
  await cluster.apply({ units: [database(), after('db')], sync: { hash: 'a', before: null } });
  const commit = { units: [after('db')], prune: true };
  expect(await refusals(after('db'))).toEqual([has('"musterctl apply --prune --force" once')]);

  await cluster.begin({ ...commit, force: true });
  await cluster.apply({ ...commit, sync: { hash: 'b', before: 'a' } });
  expect([...(await cluster.snapshot()).units.keys()]).toEqual(['web.service']);
  expect(await cluster.plan(commit)).toMatchObject({ hasChanges: false, refusals: [] });
});

test('a user in another project stops an apply, but no undo and no destroy', async () => {
  await cluster.apply({ units: [service('filler')] });
  await cluster.apply({ units: [service('filler'), database()] });
  await cluster.apply({ units: [loading()] }, 'blog');
  await expect(cluster.begin({ units: [service('filler')], prune: true })).rejects.toThrow(
    'db.muster is in the secret url of web.service',
  );
  for (const request of [{ undo: 1, prune: true }, { destroy: true }]) {
    expect(await cluster.plan(request)).toMatchObject({
      changes: expect.arrayContaining([expect.objectContaining({ unit: 'db.service', to: null })]),
      refusals: [],
    });
  }
});

test('a rename needs a new secret or a corrected one', async () => {
  await cluster.apply({ units: [database(), loading()] });
  expect(await refusals(database('pg'), loading())).toEqual([
    has('would be renamed, but db.muster is in the secret url of web.service'),
  ]);
  expect(await refusals(database('pg', 'pg-url'), after('db'))).toEqual([has('a dependency')]);
  expect(await refusals(database('pg', 'pg-url'), loading('pg-url'))).toEqual([]);

  const { units } = cluster.machine(1).registry;
  const old = (await units.credentials.read('url'))?.value.toString() ?? '';
  const value = Buffer.from(old.replace('@db.', '@pg.'));
  const origin = { by: 'root' };
  await setCredential(units, {
    name: 'url',
    value,
    origin,
    restartsUnits: false,
    keepsPrevious: true,
  });
  const rename = { units: [database('pg'), loading()], prune: true };
  expect(await cluster.apply(rename)).toMatchObject({ state: 'done' });
});

test('instances may go unless they are named, or the last ones of a name', async () => {
  const lines = 'GenerateSecret=url {random}@db.muster,2.db.muster\n[Service]\nLoadCredential=url';
  const web = service('web', 'v1', lines);
  await cluster.apply({ units: [...template('db', 3, 'v1', sticky), web] });
  expect(await refusals(...template('db', 2, 'v1', sticky), web)).toEqual([]);
  expect(await refusals(...template('db', 1, 'v1', sticky), web)).toEqual([has(' 2.db.muster')]);
  expect(await refusals(web)).toContainEqual(has('but db.muster is in'));
});
