// needs: sshd
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import type { AddressInfo, Server } from 'node:net';
import { join } from 'node:path';
import { writeFiles } from '@muster/project-files/testing/write-files';
import { m1, useCliCluster } from '../../../cli/src/testing/cli-cluster.ts';
import { sshServerOf } from './host-keys.ts';

const current = useCliCluster();
const at = (file: string): string => join(current().dir, file);
const read = (file: string): string => readFileSync(at(file), 'utf8');
const ctl = (line: string) => current().musterctl(...line.split(' '));
const ending = (status: number, text: string) => ({ status, err: expect.stringContaining(text) });
const publicUrl = 'https://git.example/team/shop.git';

describe('over ssh', () => {
  let server: Server;
  let host: string;

  /** Returns the fingerprint. */
  function makeHostKey(): string {
    rmSync(at('host-key'), { force: true });
    const said = execFileSync('ssh-keygen', ['-t', 'ed25519', '-N', '', '-f', at('host-key')]);
    return /SHA256:\S+/.exec(said.toString())?.[0] ?? 'no fingerprint';
  }

  beforeEach(async () => {
    if (process.getuid?.() === 0) mkdirSync('/run/sshd', { recursive: true });
    server = createServer({ pauseOnConnect: true }, (socket) => {
      const args = ['-i', '-f', '/dev/null', '-h', at('host-key')];
      spawn('/usr/sbin/sshd', args, { stdio: [socket, socket, 'ignore'] });
      socket.destroy();
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    host = `ssh://git@127.0.0.1:${(server.address() as AddressInfo).port}`;
  });
  afterEach(() => void server.close());

  test('the host key is kept once it is confirmed, and only --update replaces it', async () => {
    const command = `new sync ${host}/shop.git --path units`;
    const out = expect.stringContaining(makeHostKey());
    expect(await ctl(command)).toMatchObject({ ...ending(2, '--yes'), out });
    expect(existsSync(at('sync'))).toBe(false);
    await ctl(`${command} --yes`);
    const first = read('sync/known_hosts');
    expect(first).toMatch(/^\[127\.0\.0\.1\]:\d+ ssh-ed25519 \S+\n$/);

    const fingerprint = makeHostKey();
    expect((await ctl(command)).out).toContain('up to date');
    expect((await ctl(`${command} --update --yes`)).out).toContain(fingerprint);
    expect(read('sync/known_hosts')).not.toContain(first);
  });

  test('each apply prints the same key, and each repository has its own', async () => {
    makeHostKey();
    await current().bundleReplicas.pick(m1);
    await ctl(`new sync ${host}/shop.git --yes`);
    await ctl(`new sync ${host}/shop.git --env staging --branch next`);
    await ctl(`new sync ${host}/blog.git`);
    const first = await ctl('apply --yes --no-block sync');
    expect(first.status).toBe(0);
    const keys = first.out.match(/^ssh-ed25519 \S+/gm);
    expect(new Set(keys).size).toBe(2);
    expect((await ctl('apply --yes --no-block sync')).out.match(/^ssh-\S+ \S+/gm)).toEqual(keys);
  });

  test('a host that does not answer needs a line in known_hosts', async () => {
    const command = `new sync ${host}/shop.git`;
    expect(await ctl(command)).toMatchObject(ending(1, 'into sync/known_hosts'));
    const line = `[127.0.0.1]:${new URL(host).port} ssh-ed25519 AAAA\r\n`;
    writeFiles(current().dir, { 'sync/known_hosts': line });
    expect((await ctl(command)).status).toBe(0);
  });
});

test('each directory and environment gets a job, and none is replaced without --update', async () => {
  await ctl(`new sync ${publicUrl} --path units`);
  await ctl(`new sync ${publicUrl} --path units --path staging --env staging`);
  await ctl(`new sync ${publicUrl} --path apps/wiki/units`);
  expect(readdirSync(at('sync')).filter((name) => name.endsWith('.timer'))).toEqual([
    'sync-shop-apps-wiki.timer',
    'sync-shop.timer',
    'sync-staging-shop.timer',
  ]);
  const other = `new sync ${publicUrl} --path units --tag $v%h* --no-atomic --as-deployer shop`;
  expect(await ctl(other)).toMatchObject(ending(1, '--update replaces it'));
  await ctl(`${other} --update`);
  expect(read('sync/sync-shop.service')).toContain(
    `sync --prune "--tag=$$v%%h*" --path=units --no-atomic --as-deployer=shop -- ${publicUrl}\n`,
  );
});

test('a variable CI of the project does not make the job pass for a CI runner', async () => {
  await ctl(`new sync ${publicUrl}`);
  expect(read('sync/sync-shop.service')).toMatch(/^UnsetEnvironment=CI$/m);
});

test('with --token, the unit names a secret', async () => {
  const { out } = await ctl(`new sync ${publicUrl} --token --token-user oauth2`);
  const secret = /secret set (sync-token-shop-\w+)/.exec(out)?.[1];
  const unit = read('sync/sync-shop.service');
  expect(unit).toContain(`\nLoadCredential=token:${secret}\n`);
  expect(unit).toContain(' --token-file=${CREDENTIALS_DIRECTORY}/token --token-user=oauth2 -- ');
});

test("an application's own folder sync is left alone", async () => {
  writeFiles(current().dir, { 'sync/index.js': '' });
  expect(await ctl(`new sync ${publicUrl}`)).toMatchObject(ending(1, 'has other files'));
  expect(readdirSync(at('sync'))).toEqual(['index.js']);
});

test.each([
  ['new sync', 'name the repository'],
  ['new sync .', 'needs a URL'],
  ['new sync https://user:token@git.example/shop', 'ssh URL'],
  [`new sync ${publicUrl} --path ../units`, 'top of the repository'],
  [`new sync ${publicUrl} --with redis`, '--with is for applications'],
  [`new sync ${publicUrl} --env staging --as-deployer shop`, '--as-deployer staging-shop'],
  ['new sync http://git.example/shop --token', 'begins with https://'],
  ['new sync https://team@git.example/shop --token', 'remove the login'],
  [`new sync ${publicUrl} --token-user me`, 'needs --token'],
  ['new static --branch main', '--branch is only for "new sync"'],
  ['new static more', 'too many arguments'],
])('"%s" is refused', async (line, text) => {
  expect(await ctl(line)).toMatchObject(ending(2, text));
  expect(existsSync(at('sync'))).toBe(false);
});

test.each([
  ['git@Git.Example:team/shop.git', { host: 'git.example', port: '22' }],
  ['ssh://git@[2001:db8::1]:2222/shop', { host: '2001:db8::1', port: '2222' }],
  ['git://git.example/shop', null],
])('the ssh server of %s is %j', (url, server) => {
  expect(sshServerOf(url)).toEqual(server);
});
