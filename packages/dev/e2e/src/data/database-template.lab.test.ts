// suite: nightly
// lab: 240 s
// needs: root:ha
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { Cluster } from '@muster/lab/cluster';
import { putFiles } from '@muster/lab/fixtures/podman-cluster';
import { Lab, longLease, testLabName, untilText } from '@muster/lab/lab';
import { sequenceIn } from '@muster/lab/testing/sequence';

jest.setTimeout(600_000);

const proxy = resolve(import.meta.dirname, '../../../../../units/proxy');
const guide = resolve(import.meta.dirname, '../../../../../docs/guides/database.md');
const lab = new Lab(testLabName('dbt'));
const test = sequenceIn(lab);

/** The page shows the migrations that had run when its server started. */
const files = {
  '/root/backup.env': 'RESTIC_REPOSITORY=/mnt/shared\nRESTIC_PASSWORD=sesame\n',
  '/root/shop/package.json': '{ "scripts": { "start": "node web.js" } }',
  '/root/shop/schema.sql': 'CREATE TABLE runs (n int); INSERT INTO runs VALUES (1);',
  '/root/shop/work.sh': `PGPASSWORD=$DB_PASSWORD psql -h $DB_HOST -p $DB_PORT -U $DB_USER $DB_NAME \\
  -Atc "SELECT 'the worker sees ' || count(*) FROM runs" && exec sleep infinity`,
  '/root/shop/web.js': `const query = [process.env.DATABASE_URL, '-Atc', 'TABLE runs'];
const runs = require('child_process').execFileSync('psql', query);
require('http').createServer((_, res) => res.end(runs)).listen(process.env.PORT);`,
};

const sh = (commands: string): Promise<string> => lab.sh(1, `set -e; cd /root/shop; ${commands}`);
const page = (host = 'shop.test') => sh(`curl -fsSk --connect-to ::127.0.0.1: https://${host}/`);
const script = (args: string) => sh(`musterctl run shop-db -- /srv/shop-postgres ${args}`);
const urlOf = async (unit: string) =>
  new URL(await sh(`musterctl run ${unit} -- printenv DATABASE_URL`));
let url: URL;

beforeAll(async () => {
  await Cluster.up(1, { ...longLease, system: 'ha', storage: true, binds: [proxy] }, lab);
  await putFiles(lab, 1, files);
  await sh(`musterctl apply --yes --project proxy ${proxy}
    musterctl credential set shop-backup.env ../backup.env`);
});
afterAll(() => lab.down());

test('the first apply migrates a new database, and shows its password nowhere', async () => {
  const migrate = 'psql "$DATABASE_URL" -v ON_ERROR_STOP=1 -f schema.sql';
  await sh(
    `musterctl new node --no-build --host shop.test --with postgres --migrate '${migrate}' --worker 'sh work.sh'`,
  );
  const output = await sh('musterctl apply --yes --full units 2>&1');
  expect(await page()).toBe('1');
  expect(await sh('systemctl is-active shop-web@1 shop-web@2')).toBe('active\nactive');
  url = await urlOf('shop-web');
  expect(output + (await sh('musterctl cat shop-db; journalctl'))).not.toContain(url.password);
});

test('the worker starts after the migration, and logs in with the parts of the URL', async () => {
  await untilText(() => sh('journalctl -u shop-worker -o cat'), /the worker sees 1/);
  expect(await sh('systemctl show -P NRestarts shop-worker')).toBe('0');
});

test('an environment gets its own database, also without backup storage', async () => {
  await sh('musterctl apply --yes --env staging units');
  expect(await page('staging.shop.test')).toBe('1');
  const staging = await urlOf('staging-shop-web');
  for (const part of ['hostname', 'port', 'password'] as const)
    expect(staging[part]).not.toBe(url[part]);
  await sh('musterctl destroy --yes --project staging-shop');
});

test('a deploy migrates first, and neither it nor its undo restarts the database', async () => {
  const invocation = () => sh('systemctl show -P InvocationID shop-db');
  const before = await invocation();
  await sh(`echo 'INSERT INTO runs VALUES (2);' >schema.sql; musterctl apply --yes units`);
  expect(await page()).toBe('1\n2');
  await sh('musterctl rollout undo --yes shop');
  expect(await page()).toBe('1\n2');
  expect(await invocation()).toBe(before);
});

test('a frozen server is reported, and not restarted', async () => {
  const pid = await sh('systemctl show -P MainPID shop-db');
  await sh(`kill -STOP ${pid}`);
  await untilText(() => sh('musterctl status'), /shop-db.service is unhealthy/, 120_000);
  await sh(`kill -CONT ${pid}`);
  await untilText(
    () => sh('musterctl status --exit-code shop >/dev/null; echo healthy'),
    'healthy',
  );
  expect(await sh('systemctl show -P MainPID shop-db')).toBe(pid);
});

test('a destroyed project returns to its data and its URL', async () => {
  await sh('musterctl destroy --yes --project shop; musterctl apply --yes units');
  expect(await page()).toBe('1\n2');
  expect((await urlOf('shop-web')).href).toBe(url.href);
});

test("the guide's recipe changes the password, and the application logs in with it", async () => {
  const [, recipe = 'false'] =
    /^## Change the password\n.*?^```sh\n(.*?)^```/ms.exec(readFileSync(guide, 'utf8')) ?? [];
  const old = url;
  const query = (login: URL) => sh(`psql ${login.href} -Atc 'TABLE runs'`);
  // Only a web server that has logged in after the change can show this row.
  await script(`psql -c 'INSERT INTO runs VALUES (3)'`);
  expect(await query(old)).toBe('1\n2\n3');

  await sh(recipe);

  await expect(query(old)).rejects.toThrow('password authentication failed');
  await untilText(page, '1\n2\n3');
  await untilText(() => sh('systemctl is-active shop-web@1 shop-web@2'), 'active\nactive');
  url = await urlOf('shop-web');
  expect(await query(url)).toBe('1\n2\n3');
  expect(await sh('musterctl run shop-worker -- printenv DB_PASSWORD')).toBe(url.password);
  await script(`psql -c 'DELETE FROM runs WHERE n = 3'`);
});

test('a restore brings the data back, and keeps a newer password', async () => {
  await script(`admin -c 'CREATE EXTENSION pg_stat_statements'`);
  const [, id] = /as the snapshot (\w+)/.exec(await sh('musterctl data backup shop-db')) ?? [];
  await sh(`musterctl run shop-db -- env | grep -E '^(DATABASE_URL|DB_[A-Z]+)=' |
    sed -E "/^DB_/s/[0-9a-f]{64}/\\"it's\\"/; s/[0-9a-f]{64}/it%27s/" |
    musterctl credential set shop-db-url`);
  await script(`psql -c 'DROP TABLE runs'`);
  await sh(`musterctl data restore --yes --snapshot ${id} shop-db`);
  await untilText(() => script(`psql -Atc 'TABLE runs'`), '1\n2');
  await expect(sh(`psql ${url.href} -c ''`)).rejects.toThrow('password authentication failed');
});

test('the check loads the dump, and status shows the error of one that does not load', async () => {
  await sh('musterctl data backup shop-db');
  await sh(`echo 'broken;' >>/var/lib/shop-db/dump.sql; rm -f /var/cache/shop-db-check/checked`);
  await expect(sh('musterctl run shop-db-check')).rejects.toThrow('does not load');
  await untilText(() => sh('musterctl status'), /shop-db-check.*syntax error/s);

  await sh('musterctl data backup shop-db');
  expect(await sh('musterctl run shop-db-check 2>&1')).toContain('The dump loads.');
  expect(await sh('ls /var/cache/shop-db-check/')).toBe('checked');
});

test('an import replaces the tables only when it is told to', async () => {
  await sh(`musterctl run shop-db -- sh -c 'pg_dump -Fc "$DATABASE_URL"' >../old.dump`);
  await script(`psql -c 'DELETE FROM runs'`);
  await expect(script('import <../old.dump')).rejects.toThrow('--replace');
  await script('import --replace <../old.dump');
  expect(await script(`psql -Atc 'TABLE runs'`)).toBe('1\n2');
});

test('neither data of another version nor a broken dump lead to an empty database', async () => {
  await sh('musterctl stop shop-db; echo 12 >/var/lib/shop-db/data/PG_VERSION');
  await expect(script('start')).rejects.toThrow('the data need PostgreSQL 12');
  await sh('cd /var/lib/shop-db; rm -r data; echo "broken;" >>dump.sql');
  await expect(script('restore')).rejects.toThrow('syntax error');
  await expect(script('start')).rejects.toThrow('is missing, although it has been dumped');
});
