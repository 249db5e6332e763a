// needs: packaged-etcd
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { repository, sh } from '@muster/lab/packages';

// `scripts/package --etcd` runs in a copy of the scripts, with a mirror on loopback.

const elfMachine = { x64: 62, arm64: 183 };
const pinnedPath = '/pool/main/e/etcd/etcd-server_3.5.30-2_amd64.deb';

let top: string;
let pinned: Buffer;
let response: { status: number; body?: Buffer };
const mirror = createServer((request, reply) => {
  if (request.url === '/archive') reply.writeHead(302, { location: '/archive/file' }).end();
  else if (request.url === '/archive/file') reply.end(pinned);
  else if (request.url === '/forged') reply.end('other');
  else reply.writeHead(request.url === pinnedPath ? response.status : 400).end(response.body);
});

/** Writes files that pass for the programs of an etcd. Each contains its version. */
function writePrograms(directory: string, version: string, machine = elfMachine.x64): string {
  const header = Buffer.alloc(20);
  header.writeUInt16LE(machine, 18);
  const text = Buffer.concat([header, Buffer.from(`\ngo.etcd.io/etcd/api/v3\tv${version}\n`)]);
  fs.mkdirSync(directory, { recursive: true });
  for (const name of ['etcd', 'etcdutl']) fs.writeFileSync(join(directory, name), text);
  return directory;
}

async function writeDeb(version: string): Promise<string> {
  const directory = fs.mkdtempSync(join(top, 'deb-'));
  writePrograms(join(directory, 'usr/bin'), version);
  await sh(
    `echo 'Version: ${version}' >control; tar -cf control.tar control; tar -cf data.tar usr
    ar r etcd.deb control.tar data.tar`,
    directory,
  );
  return join(directory, 'etcd.deb');
}

/** Returns the version of the etcd that the packages would get; null: the script has failed. */
function chooseEtcd(
  env: Record<string, string> = {},
  ...options: readonly string[]
): Promise<{ version: string | null; stderr: string }> {
  const DEBIAN_MIRROR = `http://127.0.0.1:${(mirror.address() as AddressInfo).port}`;
  const own = { PATH: process.env['PATH'], XDG_CACHE_HOME: top, no_proxy: '*', DEBIAN_MIRROR };
  return new Promise((resolve) => {
    const args = ['--etcd', ...options];
    execFile(`${top}/scripts/package`, args, { env: { ...own, ...env } }, (error, out, stderr) => {
      const program = error === null ? fs.readFileSync(join(out.trim(), 'etcd'), 'utf8') : '';
      resolve({ version: /\tv(.*)/.exec(program)?.[1] ?? null, stderr });
    });
  });
}

beforeAll(() => once(mirror.listen(0, '127.0.0.1'), 'listening'));
afterAll(() => once(mirror.close(), 'close'));

beforeEach(async () => {
  top = fs.mkdtempSync(join(tmpdir(), 'muster-etcd-source-'));
  for (const name of ['LICENSE', 'package.json', 'packaging', 'scripts'])
    fs.cpSync(join(repository, name), join(top, name), { recursive: true });
  pinned = fs.readFileSync(await writeDeb('3.5.30-2'));
  const checksum = createHash('sha256').update(pinned).digest('hex');
  fs.writeFileSync(join(top, 'packaging/downloads'), `etcd-amd64 3.5.30-2 ${checksum}\n`);
  // The etcd of Debian's stable release is in the cache, because this mirror has no signed index.
  writePrograms(join(top, 'muster-package/etcd-trixie-amd64/usr/bin'), '3.5.16');
  response = { status: 200, body: pinned };
});
afterEach(() => fs.rmSync(top, { recursive: true }));

test('the pinned etcd is downloaded once, also outside of a git clone', async () => {
  expect(await chooseEtcd()).toMatchObject({ version: '3.5.30-2' });
  response = { status: 404 };
  expect(await chooseEtcd()).toEqual({ version: '3.5.30-2', stderr: '' });
});

test('if the mirror has dropped it, each build warns and takes that of Debian stable', async () => {
  response = { status: 404 };
  const warned = { version: '3.5.16', stderr: expect.stringMatching(/warning.*PACKAGE_ETCD/) };
  expect([await chooseEtcd(), await chooseEtcd()]).toEqual([warned, warned]);
  expect(await chooseEtcd({}, '--pinned')).toMatchObject({ version: null });
  response = { status: 200, body: pinned };
  expect(await chooseEtcd()).toMatchObject({ version: '3.5.30-2' });
});

test.each([
  [['broken', 'forged', 'archive'], '3.5.30-2'],
  [['broken', 'forged'], '3.5.16'],
])('if the mirror has dropped it, the further sources %j give %s', async (paths, version) => {
  response = { status: 404 };
  const { port } = mirror.address() as AddressInfo;
  const urls = paths.map((path) => `http://127.0.0.1:${port}/${path}`);
  const pins = join(top, 'packaging/downloads');
  fs.writeFileSync(pins, `${fs.readFileSync(pins, 'utf8').trim()} ${urls.join(' ')}\n`);
  expect(await chooseEtcd()).toEqual({ version, stderr: expect.stringContaining('checksum') });
});

test.each([
  ['other content', { status: 200, body: Buffer.from('other') }, /checksum/],
  ['an error', { status: 403 }, /403/],
])('a mirror that answers with %s fails the build', async (_, wrong, message) => {
  response = wrong;
  expect(await chooseEtcd()).toEqual({ version: null, stderr: expect.stringMatching(message) });
});

test('the user can supply a .deb or a directory', async () => {
  const [deb, directory] = [await writeDeb('3.5.40-1'), writePrograms(`${top}/own`, '3.5.41')];
  expect(await chooseEtcd({ PACKAGE_ETCD: deb })).toMatchObject({ version: '3.5.40-1' });
  expect(await chooseEtcd({ PACKAGE_ETCD: directory })).toMatchObject({ version: '3.5.41' });
  writePrograms(directory, '3.5.42');
  expect(await chooseEtcd({ PACKAGE_ETCD: directory })).toMatchObject({ version: '3.5.42' });
});

test.each([
  ['of another series', () => writePrograms(`${top}/own`, '3.6.1'), /need etcd 3\.5.*3\.6\.1/],
  ['for arm64', () => writePrograms(`${top}/own`, '3.5.41', elfMachine.arm64), /for x64/],
  ['that is missing', () => `${top}/nothing`, /nothing is missing/],
])('a supplied etcd %s is refused', async (_, supply, message) => {
  const refused = { version: null, stderr: expect.stringMatching(message) };
  expect(await chooseEtcd({ PACKAGE_ETCD: supply() })).toEqual(refused);
});
