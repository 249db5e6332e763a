import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import path from 'node:path';
import { isRenewalDue } from '@muster/trust/validity';
import { firstId, TrustedCluster } from '../../../../../api/src/testing/trusted-cluster.ts';
import { remove } from '../../../../../registry/src/store/store.ts';
import { CliCluster, simple } from '../../testing/cli-cluster.ts';
import type { Ended } from '../../testing/cli-cluster.ts';

const dayMs = 24 * 3600_000;
const workerId = 'b'.repeat(32);
let cli: CliCluster;
let cluster: TrustedCluster;
let other: TrustedCluster;

beforeEach(async () => {
  cli = await CliCluster.open();
  cluster = await TrustedCluster.open();
  other = await TrustedCluster.open();
});
afterEach(() => Promise.all([cli.close(), cluster.close(), other.close()]));

/** The environment names a cluster that was set up by hand, so no test reaches this system's. */
function run(line: string): Promise<Ended> {
  return cli.run('musterctl', line.split(' '), { HOME: cli.dir, MUSTER_ENDPOINT: cli.socket });
}

function asRoot(line: string, { first } = cluster): Promise<Ended> {
  return run(`--endpoint unix:${first.socket} ${line}`);
}

/** Returns the command that `token create` prints. */
async function invite(who: string, to = cluster): Promise<string> {
  const { out, err } = await asRoot(`token create ${who}`, to);
  expect(out + err).toMatch(/^Before [\d :-]+, let .* run:\n {2}musterctl \w+ \S+ \w{105}\n$/);
  return out.replace(/^.*musterctl /s, '').trim();
}

const read = (file: string): string => readFileSync(path.join(cli.dir, file), 'utf8');
const failure = (status: number, text: string): Ended => {
  return { status, out: '', err: expect.stringContaining(text) };
};

test('from a token to a change, and to revocation', async () => {
  const { out } = await run(await invite('admin kim'));
  expect(out).toMatch(/^Logged in to cluster m1 as kim \(admin\), until \d{4}-\d\d-\d\d\.\n$/);
  expect(statSync(`${cli.dir}/.config/muster/clusters/m1/key.pem`).mode & 0o777).toBe(0o600);
  await run(`--cluster m1 submit ${cli.unitFile('a.service', simple)}`);
  expect((await cluster.placed.unit('a.service'))?.origin.by).toBe('kim@127.0.0.1');
  expect((await asRoot('token list')).out).toMatch(/^\w{12} +admin +kim .* tester@m1$/m);
  await run('--cluster m1 token create admin lee');
  const [madeByKim] = /^\w{12}(?= +admin +lee )/m.exec((await asRoot('token list')).out) ?? [];
  expect((await asRoot('certificate revoke kim')).err).toContain(`still valid: ${madeByKim};`);
  expect((await asRoot('certificate list')).out).toMatch(/^kim +admin .* revoked$/m);
  expect(await run('--cluster m1 list-units')).toEqual(failure(1, 'of kim is revoked'));
});

test('a deployer logs in and applies, and an admin can act as one', async () => {
  await cluster.confine('shop');
  const { out } = await run(await invite('deployer ci --project shop'));
  expect(out).toContain('as ci (deployer of shop)');
  expect((await asRoot('certificate list')).out).toMatch(/^ci +deployer of shop .* valid$/m);
  await cluster.bundleReplicas.pick(firstId);
  mkdirSync(`${cli.dir}/units/dist`, { recursive: true });
  writeFileSync(`${cli.dir}/units/dist/web`, 'program');
  writeFileSync(
    `${cli.dir}/units/shop-web.service`,
    '[Service]\nExecStart=/bin/true\nMemoryMax=64M\nCPUQuota=10%\n[X-Fleet]\nFiles=dist:/srv/shop\n',
  );
  const apply = 'apply --yes --no-block units --project';
  expect(await run(`--cluster m1 ${apply} shop`)).toMatchObject({
    status: 0,
    err: expect.not.stringContaining('error'),
  });
  expect(await asRoot(`--as-deployer shop ${apply} bank`)).toEqual(
    failure(1, 'a deployer of shop cannot do this in project "bank"'),
  );
});

test("a reader can plan but not apply, and the previews' deployer can apply only previews", async () => {
  mkdirSync(`${cli.dir}/units`, { recursive: true });
  const unit = '[Service]\nExecStart=/bin/true\nMemoryMax=64M\nCPUQuota=10%\n';
  writeFileSync(`${cli.dir}/units/shop-web.service`, unit);
  const apply = 'apply --yes --no-block --project shop units';
  const enable = 'preview enable shop --memory 1G --cpus 1 --units 5 --force';
  expect(await asRoot(enable.replace(' --force', ''))).toEqual(failure(1, 'no project shop'));
  expect(await asRoot(enable)).toEqual(failure(1, 'each preview needs 10 ports'));
  expect((await asRoot(`${enable} --ports 9100-9199`)).out).toMatch(/give --hosts.*muster1_/s);
  const asPreviews = `--as-deployer previews-shop ${apply}`;
  expect(await asRoot(`${asPreviews} --env pr7`)).toMatchObject({ status: 0 });
  expect(await asRoot(`${asPreviews} --env staging`)).toEqual(failure(1, 'only in a preview'));
  expect(await asRoot('preview enable shpo')).toEqual(failure(1, 'no project shpo'));
  expect(await asRoot('preview remove --yes shop')).toEqual(failure(1, 'shop is not a preview'));

  await run(await invite('reader kim'));
  expect((await run('--cluster m1 status pr7-shop')).out).toContain('pr7-shop');
  expect((await run('--cluster m1 plan --atomic --project shop units')).out).toMatch(
    /are hidden.*1 new/s,
  );
  expect(await run(`--cluster m1 ${apply}`)).toEqual(failure(1, 'kim is a reader'));
  writeFileSync(
    `${cli.dir}/compose.yaml`,
    'name: wiki\nservices: { web: { image: example.org/web:1 } }',
  );
  expect((await run('--cluster m1 plan compose.yaml')).out).toMatch(/wiki-web.*are hidden/s);
});

test('admins can revoke the certificate that they are using', async () => {
  await run(await invite('admin kim'));
  expect(await run('--cluster m1 certificate revoke kim')).toEqual({
    status: 0,
    out: 'The certificates of kim (admin) are revoked.\n',
    err: '',
  });
});

test('what a worker refuses goes to the selected cluster, only if that is its own', async () => {
  const worker = await cluster.serve(workerId, 'worker', await cluster.enrol('worker', workerId));
  const submit = `--endpoint unix:${worker.socket} submit ${cli.unitFile('a.service', simple)}`;
  await run(await invite('admin kim'));
  await run(await invite('admin kim', other));
  expect(await run(submit)).toEqual(failure(1, 'this machine is a worker'));
  expect((await run('context m1')).out).toMatch(/^\* +m1 +kim +admin .*\n +m1-\w{8} +kim/m);
  expect(await run(submit)).toMatchObject({ status: 0, err: '' });
  expect(await cluster.placed.unit('a.service')).toHaveProperty('name', 'a.service');
  expect(await asRoot('certificate revoke host-bb')).toEqual(failure(2, '--yes'));
  expect((await asRoot('certificate revoke -y host-bb')).out).toContain('(worker) are revoked');
});

test.each(['host-bb', 'bbbb', 'bbbbbbbb...'])(
  'a lost machine that has only a certificate is forgotten as %s',
  async (name) => {
    await cluster.enrol('worker', workerId);
    expect(await asRoot(`machine forget --yes ${name}`)).toEqual({
      status: 0,
      out: `Machine ${workerId} is removed.\n`,
      err: '',
    });
  },
);

test('a machine with a new host name has both names, and its address', async () => {
  await cluster.enrol('worker', workerId);
  cluster.placed.addMachine(workerId, '10.0.0.9', { hostname: 'renamed' });
  expect((await asRoot('cordon host-bb')).out).toBe('renamed takes no new units.\n');
  expect(await asRoot('certificate revoke renamed')).toEqual(failure(2, '--yes'));
  expect((await asRoot('certificate revoke -y 10.0.0.9')).out).toContain('(worker) are revoked');
});

test('using a login renews its certificate and its list of servers', async () => {
  cluster.aheadMs = -200 * dayMs;
  await run(`${await invite('reader board')} --directory files`);
  cluster.aheadMs = 0;
  expect(isRenewalDue(read('files/cert.pem'), Date.now())).toBe(true);
  writeFileSync(`${cli.dir}/files/servers`, `${other.first.url}\n${cluster.first.url}\n`);
  expect(await run('--cluster ./files list-machines')).toMatchObject({ status: 0, err: '' });
  expect(isRenewalDue(read('files/cert.pem'), Date.now())).toBe(false);
  expect(read('files/servers')).toBe(`${cluster.first.url}\n`);
  expect(await run('--cluster ./files cat a')).toEqual(failure(1, 'board is a reader'));
  const foreign = `${await invite('reader board', other)} --directory files`;
  expect(await run(foreign)).toEqual(failure(1, 'files has other certificates'));
  writeFileSync(`${cli.dir}/files/key.pem`, '');
  expect(await run('--cluster ./files status')).toEqual(failure(2, 'key.pem: it is damaged'));
});

test('a login with dead addresses gives up, and gets a new one without a token [nightly]', async () => {
  const { url } = cluster.first;
  await run(await invite('admin kim'));
  await run(`${await invite('admin kim', other)} --name other`);
  const silent = createServer((socket) => socket.resume()).listen(0, '127.0.0.1');
  await once(silent, 'listening');
  const bound = silent.address();
  const dead = `https://127.0.0.1:${typeof bound === 'object' ? bound?.port : 0}\n`;
  const servers = '.config/muster/clusters/m1/servers';
  writeFileSync(`${cli.dir}/${servers}`, dead);
  const ended = await run('--cluster m1 list-units').finally(() => silent.close());
  expect(ended).toEqual(failure(3, 'no connection within 10 s; if the cluster has a new address'));
  expect(ended.err).toContain('musterctl help guides/troubleshooting');
  expect(await run(`login ${other.first.url} --name m1`)).toEqual(
    failure(1, 'does not belong to the cluster of the login m1'),
  );
  expect(read(servers)).toBe(dead);
  expect((await run(`login ${url}`)).out).toBe(`The login m1 uses ${url}.\n`);
  expect(await run('--cluster m1 list-machines')).toMatchObject({ status: 0, err: '' });
}, 60_000);

test('login warns that it does not use a tunnel', async () => {
  const { status, err } = await run(`--tunnel localhost ${await invite('admin kim')}`);
  expect([status, err]).toEqual([0, expect.stringContaining('login does not use --tunnel')]);
});

test('a person who is newer than the restored backup is told to get a token', async () => {
  await run(await invite('admin kim'));
  await cluster.placed.store
    .connect('the restore')
    .txn({ success: [remove('/muster/certificate/kim')] });
  expect(await run(`login ${cluster.first.url}`)).toEqual(
    failure(1, 'is not known to the cluster; ask an admin for a new token'),
  );
});

test('mistakes get one sentence', async () => {
  const login = await invite('admin kim');
  const token = login.slice(-105);
  await asRoot(`token revoke ${token}`);
  const mistakes = [
    [login, 1, 'was revoked'],
    [login.slice(0, -1), 2, 'not a whole token'],
    [`login ${other.first.url} ${token}`, 1, 'does not belong to the cluster of this token'],
    [`login a/b ${token}`, 2, 'must be HOST or HOST:PORT'],
    [`login ${cluster.first.url}`, 2, 'the first login needs a token'],
    ['token create admin', 2, 'token create admin NAME'],
    ['token create worker --valid infinity', 2, 'ten years at most'],
    ['token create worker', 1, 'was not made by "musterctl init"'],
    ['--cluster none status', 2, 'not logged in to a cluster "none"'],
  ] as const;
  for (const [line, status, text] of mistakes) {
    const ended = await run(line);
    expect(ended).toEqual(failure(status, text));
    expect(ended.err).toMatch(/^error: .*\n$/);
  }
});

test('the openssl commands of the manual make an admin and a reader', async () => {
  const page = readFileSync(
    path.join(import.meta.dirname, '../../../../../../docs/reference/installation.md'),
    'utf8',
  );
  const [, script = ''] = /## Certificates by hand.*?```sh\n(.*?)```/s.exec(page) ?? [];
  const local = script.replaceAll('10.0.0.5', '127.0.0.1');
  execFileSync('bash', ['-ec', local], { cwd: cli.dir, stdio: 'pipe' });
  const tls = { ca: read('ca.pem'), cert: read('node-1.pem'), key: read('node-1.key') };
  const { url } = await cluster.serve(workerId, null, tls);
  const as = (name: string, line: string): Promise<Ended> =>
    run(
      `--endpoint ${url} --ca-file ca.pem --cert-file ${name}.pem --key-file ${name}.key ${line}`,
    );
  expect(await as('kim', `submit ${cli.unitFile('a.service', simple)}`)).toHaveProperty(
    'status',
    0,
  );
  expect((await as('node-1', 'cat a')).out).toBe(simple);
  expect((await as('prometheus', 'list-unit-files')).out).toContain('a.service');
  expect(await as('prometheus', 'destroy a')).toEqual(failure(1, 'prometheus is a reader'));
});
