import { createPrivateKey, X509Certificate } from 'node:crypto';
import { setCredential, undoCredential } from '@muster/control/credentials/write-credential';
import { setLimits } from '@muster/control/limits/write-limits';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { ApiFixture } from '../testing/fixture.ts';

let fixture: ApiFixture;
beforeEach(async () => {
  fixture = await ApiFixture.open();
});
afterEach(() => fixture.close());

const origin = { by: 'root' };
const service = (stem: string, lines: string) => ({
  name: `${stem}.service`,
  file: `[Service]\nExecStart=/bin/db\nMemoryMax=1G\nCPUQuota=5%\n[X-Fleet]\n${lines}\n`,
  desiredState: 'launched',
});
const database = (project = 'shop', ports = 'auto') =>
  service(`${project}-db`, `Ports=${ports}\nGenerateSecret=${project}-url {random}@{host}:{port}`);

async function post(path: string, body: object): Promise<string> {
  return (await fixture.request('POST', `/v1/projects/${path}`, { body })).text;
}
const apply = (units: object[], project = 'shop') => post(`${project}/revisions`, { units });
const read = (name: string) => fixture.cluster.units.credentials.read(name);
const valueOf = async (name = 'shop-url') => (await read(name))?.value.toString();
const portOf = async (name = 'shop-url') => (await read(name))?.credential.port;
const set = (value: string) =>
  setCredential(fixture.cluster.units, {
    name: 'shop-url',
    value: Buffer.from(value),
    origin,
    restartsUnits: true,
    keepsPrevious: true,
  });

async function storedFile(project = 'shop'): Promise<string | undefined> {
  const { projects, projectRevisions, files } = (await fixture.cluster.units.cluster()).snapshot();
  const revision = projectRevisions.get(project)?.get(projects.get(project)?.revision ?? 0);
  return files.get(revision?.units.get(`${project}-db.service`)?.hash ?? '');
}

test('a plan stores nothing, and its apply stores the value and the port', async () => {
  const units = [database(), service('web', '[Service]\nLoadCredential=shop-url')];
  const plan = await post('shop/plan', { units });
  expect(plan).not.toContain('is not set');
  expect(await valueOf()).toBeUndefined();
  await post('shop/revisions', { units, plan: JSON.parse(plan).id });
  const port = await portOf();
  expect(await valueOf()).toMatch(new RegExp(`^[0-9a-f]{64}@shop-db.muster:${port}$`));
  expect(await storedFile()).toContain(`Environment=PORT=${port}\n\n[X-Fleet]\nPorts=${port}\n`);
  expect(await storedFile()).not.toMatch(/[0-9a-f]{64}/);
  for (const file of [database().file, await storedFile()])
    expect(await apply(units.with(0, { ...database(), file: file ?? '' }))).toContain(
      '"hasChanges":false',
    );
});

test('both outlast another value, an undo and a destroy', async () => {
  await apply([database()]);
  const before = [await valueOf(), await portOf(), await storedFile()];
  await set('other');
  await undoCredential(fixture.cluster.units, { name: 'shop-url', origin, isForced: false });
  await apply([service('web', '')]);
  expect(await post('shop/revisions', { undo: 1 })).toContain('"number":3');
  expect(await post('shop/revisions', { destroy: true })).toContain('"number":4');
  await apply([database()]);
  expect([await valueOf(), await portOf(), await storedFile()]).toEqual(before);
});

test('concurrent applies share the ports that are left, and one more is refused', async () => {
  const ranges = Array.from({ length: 9 }, (_, i) => `${30_000 + 222 * i}-${30_221 + 222 * i}`);
  const others = ranges.map((range) => service(`other-${range}`, `Ports=${range}`));
  await apply(others, 'other');
  await Promise.all(['a', 'b', 'a'].map((project) => apply([database(project)], project)));
  expect(new Set([await portOf('a-url'), await portOf('b-url')])).toEqual(
    new Set([31_998, 31_999]),
  );
  for (const project of ['a', 'b'])
    expect(await storedFile(project)).toContain(`Ports=${await portOf(`${project}-url`)}\n`);
  expect(await apply([database()])).toContain('no port is free for shop-db.service');
});

test('a value that was set by hand is kept, and has to fit the port', async () => {
  await set('mine:5000');
  expect(await apply([database()])).toContain('which the secret shop-url does not have');
  expect(await apply([database('shop', '5000')])).toContain('"number":1');
  expect([await valueOf(), await portOf()]).toEqual(['mine:5000', 5000]);
});

test('lines with one name share their random text', async () => {
  const lines = ['key', 'env A={random}', 'env B={random}'].map((each) => `GenerateSecret=${each}`);
  await apply([service('web', lines.join('\n'))]);
  expect(await valueOf('key')).toMatch(/^[0-9a-f]{64}$/);
  expect(await valueOf('env')).toMatch(/^A=(\w{64})\nB=\1$/);
  expect(await valueOf('env')).not.toContain(await valueOf('key'));
});

test('a key pair covers the names of the project, and a later apply finds its certificate', async () => {
  const pair = 'GenerateSecret=tls {keypair:admin}';
  await apply([service('db@1', pair), service('queue', '')]);
  await apply([service('db@1', `${pair}\nGenerateSecret=ca {certificate}`)]);
  expect(await valueOf('ca')).not.toContain('PRIVATE');
  const certificate = new X509Certificate((await valueOf('ca')) ?? '');
  expect(certificate.checkPrivateKey(createPrivateKey((await valueOf('tls')) ?? ''))).toBe(true);
  expect(certificate.subject).toMatch(/^CN=admin$/m);
  expect(certificate.subjectAltName).toBe('DNS:db.muster, DNS:*.db.muster, DNS:queue.muster');
});

test('a pair that was set by hand has to have a certificate', async () => {
  await set('only a key');
  const lines = 'GenerateSecret=shop-url {keypair:a}\nGenerateSecret=ca {certificate}';
  expect(await apply([service('db', lines)])).toContain('shop-url has no certificate');
});

test('a confined project gets only its own ports and names', async () => {
  const context = { units: fixture.cluster.units, origin, clock: new VirtualClock() };
  const ports = [{ first: 8000, last: 8009 }];
  await setLimits(context, 'shop', { memoryBytes: 2 ** 33, milliCpus: 2000, units: 3, ports });
  expect(await apply([service('shop-a', 'GenerateSecret=blog-env')])).toContain(
    'is not a secret of shop',
  );
  await apply([database(), service('shop-a', 'Ports=8000')]);
  expect(await storedFile()).toContain('\nPorts=8001\n');
});

test.each([
  ['a/b', 'cannot be the name of a secret'],
  ['route-tls.a', 'belongs to the proxy'],
  ['one two', 'give each secret a line of its own'],
  ['a {password}', '{password} is not known'],
  ['a {keypair:a b}', '{keypair:a b} is not known'],
  ['a {certificate}', 'needs an earlier secret'],
  ['a {port}', 'need a service with Ports='],
  ['a {host}\nPorts=auto\nRoute=a.test\nRouteOnly=yes', 'remove RouteOnly='],
  ['shop-url', 'generate different values'],
])('GenerateSecret=%s is refused, and nothing is generated', async (value, phrase) => {
  expect(await apply([database(), service('web', `GenerateSecret=${value}`)])).toContain(phrase);
  expect(await valueOf()).toBeUndefined();
});
