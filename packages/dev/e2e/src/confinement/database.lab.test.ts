// suite: nightly
// lab: 240 s
// needs: deb rclone root:ha
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { Cluster } from '@muster/lab/cluster';
import { putFiles } from '@muster/lab/fixtures/podman-cluster';
import { Lab, longLease, testLabName } from '@muster/lab/lab';
import { repository } from '@muster/lab/packages';
import { sequenceIn } from '@muster/lab/testing/sequence';
import { StorageServer } from '../data/storage-server.ts';

jest.setTimeout(600_000);

const proxy = `${repository}/units/proxy`;
const lab = new Lab(testLabName('cdb'));
const test = sequenceIn(lab);
const quota = '--memory 3G --cpus 2 --units 10';
let s3: StorageServer;
let snapshot: string;

const files = {
  '/root/canary/file': 'SELECT the_canary;\n',
  '/root/shop/package.json': '{ "scripts": { "start": "node web.js" } }',
  '/root/shop/schema.sql': 'CREATE TABLE IF NOT EXISTS rows (n int);',
  '/root/shop/web.js': `const query = [process.env.DATABASE_URL, '-Atc', 'TABLE rows'];
const rows = () => require('child_process').spawnSync('psql', query).stdout;
require('http').createServer((_, res) => res.end(rows())).listen(process.env.PORT);`,
};

const sh = (commands: string) => lab.sh(1, `set -e; cd /root/shop; ${commands} 2>&1`);
const deployer = (args: string) => sh(`musterctl --as-deployer shop ${args}`);
const inData = (line: string) => deployer(`run shop-db -- sh -ec 'cd /var/lib/shop-db; ${line}'`);
const insert = (n: number) =>
  sh(`musterctl run shop-db -- /srv/shop-postgres psql -c 'INSERT INTO rows VALUES (${n})'`);
const page = () => sh('curl -fsSk --connect-to ::127.0.0.1: https://shop.test/');
const canary = () => sh(`find /root/canary -printf '%p %u %m %s %C@\\n'`);
const snapshotIn = (output: string) => /as the snapshot (\w+)/.exec(output)?.[1] ?? output;

beforeAll(async () => {
  await Cluster.up(1, { ...longLease, servers: 1, system: 'ha', binds: [proxy] }, lab);
  s3 = await StorageServer.start(lab, 's3');
  await putFiles(lab, 1, { ...files, '/root/restic.env': s3.env() });
  await sh(`musterctl apply --yes --project proxy ${proxy}
    musterctl backup-storage set - <../restic.env
    musterctl new node --no-build --host shop.test --with postgres --migrate 'psql "$DATABASE_URL" -f schema.sql'`);
});
afterAll(async () => {
  await s3?.close();
  await lab.down();
});

test('a deployer applies the template without an edit, as a new environment', async () => {
  await sh(`musterctl limits set pr7-shop ${quota} --ports 8100-8109 --hosts pr7.shop.test`);
  const ctl = (args: string) => sh(`musterctl --as-deployer pr7-shop ${args}`);
  await ctl('apply --yes --env pr7 units');
  expect(await ctl('data backup pr7-shop-db')).toContain('is backed up');
  expect(await ctl('run pr7-shop-db-check')).toMatch(/The dump loads|none is due/);
  await ctl('destroy --yes --project pr7-shop');
});

test('the steps that limits set prints keep the rows of a running project', async () => {
  await sh('musterctl apply --yes units');
  await insert(1);
  const set = `musterctl limits set shop ${quota}`;
  expect(await sh(`! ${set} --ports 8000-8009`)).toContain('--connect none');
  const steps = await sh(`! ${set} --connect none --ports 8000-8009`);
  const [, flags] = /this command with: (.+)/.exec(steps) ?? [];
  const commands = steps
    .replace(/Repeat this command, .+/, `${set} --connect none ${flags}`)
    .replace(/musterctl (?:destroy|apply)/g, '$& --yes')
    .replaceAll('DIRECTORY', 'units')
    .match(/musterctl .+/g);
  snapshot = snapshotIn(await sh(`{ ${commands?.join('\n')}; }`));

  expect(await page()).toBe('1');
  expect(await sh('systemctl show -P Slice shop-db')).toBe('confined-shop.slice');
  expect(await sh('ls /run/credstore')).not.toContain('shop-backup.env');
});

test('a snapshot from before the limits can be restored', async () => {
  await insert(2);
  await sh(`musterctl data restore --yes --snapshot ${snapshot} shop-db`);
  expect(await page()).toBe('1');
});

test('backup, restore and undo keep links as links', async () => {
  const before = await canary();
  await inData('ln -s /root/canary folder; ln -s /root/canary/file link; echo own >note');
  snapshot = snapshotIn(await deployer('data backup shop-db'));
  await insert(3);
  await inData('ln -sf /root/canary/file note');

  await sh(`musterctl data restore --yes --snapshot ${snapshot} shop-db`);
  expect(await page()).toBe('1');
  expect(await inData('readlink folder link; cat note')).toContain(
    '/root/canary\n/root/canary/file\nown',
  );
  await sh('musterctl data undo --yes shop-db');
  expect(await page()).toBe('1\n3');
  expect(await canary()).toBe(before);
});

test('the job takes the request for a repair', async () => {
  expect(await deployer('data repair shop-db')).toContain('is backed up');
});

test('neither the dump nor its check follows a link out of the sandbox', async () => {
  const before = await canary();
  await inData('ln -sf /root/canary/file dump.sql; ln -s /root/canary/file dump.sql.partial');
  await expect(deployer('data backup shop-db')).rejects.toThrow('BackupCommand= has failed');
  await sh('rm -f /var/cache/shop-db-check/checked; systemctl start shop-db-check');
  expect(await sh('journalctl -u shop-db-check')).not.toContain('the_canary');
  expect(await canary()).toBe(before);
});
