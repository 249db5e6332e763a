import { RequestError } from '@muster/control/common/errors';
import { syncBackupSecrets } from '@muster/control/credentials/backup-secrets';
import { setLimits } from '@muster/control/limits/write-limits';
import { realClock } from '../../../registry/src/store/real-clock.ts';
import { ApiFixture } from '../testing/fixture.ts';

const env = 'RESTIC_REPOSITORY=rest:https://kim:first@host/\nRESTIC_PASSWORD=sesame\n';
const file =
  '[Service]\nExecStart=/bin/db\nStateDirectory=%p\n[X-Fleet]\nSticky=yes\nBackup=daily\n';

let api: ApiFixture;

const ask = async (method: string, path: string, body?: object) =>
  (await api.request(method, `/v1/${path}`, { body })).text;
const set = (text = env, force = false) => ask('PUT', 'backup-storage', { env: text, force });
const send = (project: string, what: 'plan' | 'revisions') =>
  ask('POST', `projects/${project}/${what}`, {
    units: [{ name: `db-${project}.service`, file, desiredState: 'launched' }],
  });
const secretOf = async (project: string) =>
  (await api.cluster.units.credentials.read(`${project}-backup.env`))?.value.toString();
const setSecret = (project: string, text: string) =>
  ask('PUT', `credentials/${project}-backup.env`, { value: btoa(text) });
const limit = (project: string) =>
  setLimits({ units: api.cluster.units, origin: { by: 'root' }, clock: realClock() }, project, {
    memoryBytes: 1024 ** 3,
    milliCpus: 1000,
    units: 3,
  });

beforeEach(async () => {
  api = await ApiFixture.open({
    claimBackupStorage: async ({ variables }) => {
      if (variables['RESTIC_PASSWORD'] !== 'sesame') throw new RequestError('refused', 'wrong');
      return { projectsKey: 'key', isNew: false };
    },
  });
});
afterEach(() => api.close());

test("each apply stores a secret with its own password, and nothing shows the file's", async () => {
  expect(await send('shop', 'plan')).toContain('not backed up until');
  expect(await set()).not.toMatch(/sesame|first|error/);
  expect(await send('shop', 'plan')).not.toMatch(/not backed up until|is not set/);
  expect(await secretOf('shop')).toBeUndefined();
  await send('shop', 'revisions');
  await send('wiki', 'revisions');
  const secrets = `${await secretOf('shop')}${await secretOf('wiki')}`;
  expect(new Set(secrets.match(/RESTIC_PASSWORD='\w{64}'/g)).size).toBe(2);
  expect(secrets).not.toContain('sesame');
});

test("new keys and the end of the storage change only the cluster's own secrets", async () => {
  await set();
  await send('shop', 'revisions');
  await send('wiki', 'revisions');
  expect(await setSecret('wiki', 'A=own')).toContain('no longer listed');
  const before = await secretOf('shop');
  await set(env.replace('first', 'second'));
  expect(await secretOf('shop')).toBe(before?.replace('first', 'second'));
  await ask('DELETE', 'backup-storage');
  expect([await secretOf('shop'), await secretOf('wiki')]).toEqual([undefined, 'A=own']);
});

test('a failed test changes nothing, and another location needs force', async () => {
  await set(env.replace('sesame', 'other'));
  expect(await ask('GET', 'backup-storage')).toContain('"storage":null');
  await set();
  expect(await set(env.replace('host', 'new'))).toContain('--force');
  expect(await set(env.replace('host', 'new'), true)).toContain('"location":"rest:https://new"');
});

test("the password of a project's own secret is refused for the cluster", async () => {
  await setSecret('wiki', env);
  expect(await set()).toContain('has the same RESTIC_PASSWORD=');
});

test("the keys never get a deployer's prefix, whichever comes first", async () => {
  await set();
  const { units } = api.cluster;
  const provide = async (project: string) =>
    syncBackupSecrets(units, (await units.cluster()).snapshot(), 1, [project]);
  await provide('shop-eu');
  await expect(limit('shop')).rejects.toThrow('secret remove shop-eu-backup.env');
  await limit('wiki');
  await provide('wiki-eu');
  expect(await secretOf('wiki-eu')).toBeUndefined();
});

test("the cluster's password is refused for a project", async () => {
  await set();
  expect(await setSecret('wiki', "export RESTIC_PASSWORD='sesame'")).toContain('has the same');
  expect(await secretOf('wiki')).toBeUndefined();
});

test("no undo brings the storage's keys back into a project's own secret", async () => {
  await set();
  await send('shop', 'revisions');
  await setSecret('shop', 'A=own');
  expect(await ask('POST', 'credentials/shop-backup.env/undo', {})).toContain('no previous value');
});
