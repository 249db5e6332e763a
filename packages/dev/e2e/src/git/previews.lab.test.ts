// lab: 90 s
// needs: curl ext4 nft root:ha
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { execSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { installation } from '@muster/lab/fixtures/fresh-machines';
import { serveNpmRegistry } from '@muster/lab/fixtures/npm-registry';
import type { NpmRegistry } from '@muster/lab/fixtures/npm-registry';
import { putFiles } from '@muster/lab/fixtures/podman-cluster';
import { Lab, testLabName, untilText } from '@muster/lab/lab';
import { repository } from '@muster/lab/packages';
import { sequenceIn } from '@muster/lab/testing/sequence';

// This file runs the scripts of units/ci, with the tokens that docs/guides/environments.md creates.
// Only their placeholders are replaced.

jest.setTimeout(900_000);

const lab = new Lab(testLabName('pr'));
const test = sequenceIn(lab);
/** Three copies of the template reserve nearly four CPUs. */
const machines = [1, 2, 3];
const proxy = `${repository}/units/proxy`;
const guide = readFileSync(`${repository}/docs/guides/environments.md`, 'utf8');
const newProject = `musterctl new node --project shop --host shop.example.com --with postgres \\
  --migrate 'psql "$DATABASE_URL" -v ON_ERROR_STOP=1 -f schema.sql'`;
const tokens = { production: '', previews: '' };
let registry: NpmRegistry | undefined;

/** The page shows its environment, and how often its database has been migrated. */
const application = {
  '/root/shop/package.json': '{ "scripts": { "start": "node web.js" } }',
  '/root/shop/schema.sql': 'CREATE TABLE IF NOT EXISTS runs (n int); INSERT INTO runs VALUES (1);',
  '/root/shop/web.js': `const query = [process.env.DATABASE_URL, '-Atc', 'SELECT count(*) FROM runs'];
const page = (process.env.MUSTER_ENV ?? 'production') + ' ' + require('child_process').execFileSync('psql', query);
require('http').createServer((_, res) => res.end(page)).listen(process.env.PORT);`,
};

function block(start: string): string {
  const blocks = [...guide.matchAll(/^```sh\n(.*?)^```$/gms)].map(([, code = '']) => code);
  const found = blocks.find((code) => code.startsWith(start));
  if (found === undefined) throw new Error(`no block of the guide begins with ${start}`);
  return found;
}

const sh = (commands: string) =>
  lab.sh(1, `set -e; export CURL_HOME=/root; cd /root/shop; ${commands}`);
const tokenOf = async (commands: string) => /muster1_\w+/.exec(await sh(commands))?.[0] ?? '';
const deploy = () => sh(`DEPLOY_TOKEN=${tokens.production} sh ci/deploy.sh`);
const job = (script: string, number: number) =>
  sh(`DEPLOY_TOKEN=${tokens.previews} PR=${number} sh ci/${script}.sh`);
const asPreviews = (line: string) => sh(`musterctl --as-deployer previews-shop ${line}`);
const page = (prefix: string) =>
  sh(`curl -qfsSk --connect-to ::127.0.0.1: https://${prefix}shop.example.com/`);

async function filesOf(preview: string): Promise<string> {
  const find = `find /var/lib /var/cache /var/log -maxdepth 3 -name '*${preview}*'`;
  return (await Promise.all(machines.map((machine) => lab.sh(machine, find)))).join('');
}

/** The lab's system with PostgreSQL lacks the programs for DiskMax=, so it gets those of this one. */
async function lendE2fsprogs(machine: number): Promise<void> {
  const { pid } = await lab.machine(machine);
  execSync(`programs=$(which mkfs.ext4 debugfs dumpe2fs chattr)
    for path in $programs $(ldd $programs | awk '/=> \\// { print $3 }')
    do test -e /proc/${pid}/root$path || cp $path /proc/${pid}/root$path; done`);
}

beforeAll(async () => {
  await lab.up(machines.length, {
    system: 'ha',
    etcd: 0,
    netAdmin: true,
    storage: true,
    binds: [proxy],
  });
  const config = `mkdir -p /etc/muster; echo '{ machine: { ttl: 40s } }' >/etc/muster/musterd.yaml`;
  await Promise.all(machines.map((machine) => lab.sh(machine, `${installation()}; ${config}`)));
  const { address } = await lab.machine(1);
  const download = '#!/bin/sh\nexec /usr/local/bin/musterctl "$@"\n';
  await putFiles(lab, 1, { ...application, '/root/download': download });
  const checksum = await sh('sha256sum /root/download | cut -c-64');
  for (const name of ['login', 'deploy', 'preview', 'remove-preview']) {
    const script = readFileSync(`${repository}/units/ci/${name}.sh`, 'utf8')
      .replaceAll('MUSTERCTL_URL', 'file:///root/download')
      .replaceAll('MUSTERCTL_SHA256', checksum)
      .replace('10.0.0.1,10.0.0.2,10.0.0.3', address);
    await putFiles(lab, 1, { [`/root/shop/ci/${name}.sh`]: script });
  }
  await sh(`musterctl init --address ${address}; musterctl apply --yes --project proxy ${proxy}
    ${newProject} --no-build`);
  const token = await tokenOf('musterctl token create worker');
  await Promise.all([2, 3].map((machine) => lab.sh(machine, `musterctl join ${address} ${token}`)));
  tokens.production = await tokenOf(block('musterctl limits set'));
  tokens.previews = await tokenOf(block('musterctl preview enable'));
});

afterAll(async () => {
  await registry?.close();
  await lab.down();
});

test('the template runs as production and as two previews, each with its own database', async () => {
  const [, output] = await Promise.all([deploy(), job('preview', 7), job('preview', 70)]);
  expect(output).toMatch(/Project shop, revision 1.*Project pr7-shop is at revision 1/s);
  expect(await Promise.all(['', 'pr7.', 'pr70.'].map(page))).toEqual([
    'production 1',
    'pr7 1',
    'pr70 1',
  ]);
});

test("the previews' deployer gets neither production's logs nor its database", async () => {
  expect(await asPreviews('journal pr7-shop-migrate')).toContain('INSERT 0 1');
  await expect(asPreviews('journal shop-migrate')).rejects.toThrow('only in a preview');
  const url = await sh('musterctl run shop-db -- printenv DATABASE_URL');
  await expect(asPreviews(`run pr7-shop-db -- psql '${url}' -c ''`)).rejects.toThrow(
    'Connection refused',
  );
});

test('a removal leaves nothing of one preview, and the others as they are', async () => {
  await asPreviews('run pr7-shop-db -- ln -s /var/lib/private/shop-db /var/lib/pr7-shop-db/link');
  expect(await sh('musterctl credential list')).toContain('route-acme.pr7.shop.example.com');
  expect(await job('remove-preview', 7)).toContain('Preview pr7-shop is gone');
  expect(await filesOf('pr7-shop')).toBe('');
  expect(await sh('musterctl credential list; musterctl limits; musterctl status')).not.toMatch(
    /pr7\b/,
  );
  for (const unit of ['shop-db', 'pr70-shop-db'])
    expect(
      await sh(`musterctl run ${unit} -- sh -c 'psql "$DATABASE_URL" -Atc "TABLE runs"'`),
    ).toBe('1');
});

test('[nightly] a removal can be repeated, and a reopened pull request starts empty', async () => {
  await job('remove-preview', 7);
  await job('preview', 7);
  expect(await page('pr7.')).toBe('pr7 1');
  for (const number of [7, 70]) await job('remove-preview', number);
});

test('[nightly] a project with build: gets a plan and a preview', async () => {
  registry = await serveNpmRegistry(lab);
  const { curlHome } = registry;
  await putFiles(lab, 1, {
    '/root/.curlrc': readFileSync(`${curlHome}/.curlrc`, 'utf8').replace(curlHome, '/root'),
    '/root/cert.pem': readFileSync(`${curlHome}/cert.pem`, 'utf8'),
  });
  await sh(`rm -r units .musterignore; ${newProject}`);
  await deploy();
  const { address } = await lab.machine(1);
  await sh(
    `musterctl login --directory /root/reader ${address} ${await tokenOf('musterctl token create reader kim')}`,
  );
  await sh('musterctl --cluster /root/reader plan --exit-code units');

  await sh('echo >>web.js');
  expect(await job('preview', 8)).toMatch(/its files change.*Values and diffs are hidden/s);
  expect(await page('pr8.')).toBe('pr8 1');
  expect(await filesOf('pr8-shop')).toContain('muster-build');
  await job('remove-preview', 8);
  expect(await filesOf('pr8-shop')).toBe('');
});

test('[nightly] a removal fails while the machine with the data is off, and ends by itself', async () => {
  await lendE2fsprogs(2);
  await sh(`musterctl metadata set ${(await lab.machine(2)).id} disk=yes`);
  const unit = `[Service]\nExecStart=sleep infinity\nStateDirectory=shop-db\nMemoryMax=64M\nCPUQuota=50%
[X-Fleet]\nSticky=yes\nDiskMax=64M\nMachineMetadata=disk=yes\n`;
  await putFiles(lab, 1, { '/root/disk/shop-db.service': unit });
  for (const name of ['pr5', 'pr6'])
    await asPreviews(`apply --yes --project shop --env ${name} /root/disk`);
  expect(await filesOf('pr5-shop')).toContain('.muster-disk-pr5-shop-db');
  await job('remove-preview', 5);
  expect(await filesOf('pr5-shop')).toBe('');

  await lab.kill(2);
  await expect(job('remove-preview', 6)).rejects.toThrow('data may be left on');
  await lab.boot(2);
  await untilText(() => sh('musterctl limits'), /^(?!.*pr6-shop)/s, 180_000);
  expect(await filesOf('pr6-shop')).toBe('');
});
