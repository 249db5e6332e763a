// needs: curl git
// suite: nightly
import { execFileSync, spawn } from 'node:child_process';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { copyFileSync, mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import type { RequestListener } from 'node:http';
import { createServer } from 'node:https';
import type { Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import { bundlesNamedIn } from '@muster/core/files/bundle-lines';
import { makeTls } from '../../../../api/src/testing/make-tls.ts';
import { ApiProxy } from '../../../cli/src/testing/api-proxy.ts';
import { m1, simple, useCliCluster } from '../../../cli/src/testing/cli-cluster.ts';
import { Following } from '../../../cli/src/testing/following.ts';
import { namesIn, readSource } from '../testing/read-source.ts';
import { writeFiles } from '@muster/project-files/testing/write-files';
import type { Files } from '@muster/project-files/testing/write-files';

const current = useCliCluster();
let env: Record<string, string>;

const at = (name: string): string => path.join(current().dir, name);
const write = (files: Files): void => writeFiles(current().dir, files);
const run = (line: string, more: Record<string, string> = {}) =>
  current().run('musterctl', line.split(' '), { ...env, ...more });
const stored = () => current().bundleReplicas.storeOf(m1);
const ending = (status: number, text: string): object => ({
  status,
  err: expect.stringContaining(text),
});
const printing = (text: string): object => ({ status: 0, out: expect.stringContaining(text) });

beforeEach(async () => {
  await current().bundleReplicas.pick(m1);
  mkdirSync(at('tmp'));
  const { dir, socket } = current();
  env = { MUSTER_ENDPOINT: socket, HOME: dir, TMPDIR: at('tmp'), CURL_CA_BUNDLE: at('web.ca') };
});

describe('a URL', () => {
  const submit = 'submit --replace a.service';
  let server: Server;
  let base: string;
  let archive: Buffer;
  let requests: string[];
  let answer: RequestListener;

  function name(url: string, content: Uint8Array | string, rest = ''): void {
    const line = `Files=${base}${url}:/opt/shop:sha256=${hash('sha256', content)}${rest}`;
    write({ 'a.service': `${simple}[X-Fleet]\n${line}\n` });
  }

  test('is downloaded after a 502, whatever ~/.curlrc says', async () => {
    write({ '.curlrc': 'write-out = "more"\nremote-name-all\n' });
    let attempts = 0;
    answer = (_, response) => response.writeHead((attempts += 1) === 1 ? 502 : 200).end('tool');
    name('/tool', 'tool');
    expect(await run(submit)).toMatchObject({ status: 0 });
    expect(attempts).toBe(2);
  });

  async function manifestOf(unit: string) {
    const [digest = ''] = bundlesNamedIn((await run(`cat ${unit}`)).out);
    const manifest = await stored().manifest(digest);
    if (manifest === null) throw new Error(`the keeper lacks the tree of ${unit}`);
    return manifest;
  }

  beforeEach(async () => {
    write({ 'shop-1/bin/web': 'program' });
    archive = execFileSync('tar', ['-cz', 'shop-1'], { cwd: current().dir });
    requests = [];
    answer = (_, response) => response.end(archive);
    server = createServer(makeTls(current().dir, 'web'), (request, response) => {
      requests.push(request.url ?? '');
      answer(request, response);
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    base = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
    name('/shop.tgz?token=[a-z]', archive, ',unpack=shop-1');
  });
  afterEach(() => server.close().closeAllConnections());

  test('is downloaded only while the cluster lacks it, and never by verify', async () => {
    expect(await run('verify a.service')).toMatchObject(printing('can be submitted'));
    copyFileSync(at('a.service'), at('b.service'));
    expect(await run(`${submit} b.service`)).toMatchObject(printing('Sent '));
    const { digest } = await manifestOf('a');
    expect(digest).toBe((await readSource(current().dir, 'shop-1')).manifest.digest);
    name('/signed-anew', archive, ',unpack=shop-1');
    expect(await run(submit)).toMatchObject({ status: 0 });
    expect(requests).toEqual(['/shop.tgz?token=[a-z]']);
    await current().bundleReplicas.lose(digest);
    await run(submit);
    expect([requests.length, await stored().list()]).toEqual([2, [digest]]);
  });

  test('gets the mount points of each unit, and no others, without a second download', async () => {
    await run(submit);
    for (const folder of ['cache', 'spool', 'cache']) {
      const mount = `\n[Service]\nTemporaryFileSystem=/opt/shop/${folder}`;
      name('/shop.tgz', archive, `,unpack=shop-1${mount}`);
      expect(await run(submit)).toMatchObject({ status: 0 });
      expect(namesIn({ manifest: await manifestOf('a') })).toEqual([
        'bin/',
        'bin/web',
        `${folder}/`,
      ]);
    }
    expect(requests).toHaveLength(1);
  });

  test.each([
    ['\x7fELF program', true],
    ['#!/bin/sh', true],
    ['workers: 2', false],
  ])('with the content %j is executable: %s', async (content, isExecutable) => {
    answer = (_, response) => response.end(content);
    name('/file', content);
    await run(submit);
    expect((await manifestOf('a')).entries).toMatchObject([{ path: '', isExecutable }]);
  });

  test('can be planned by a reader, who may ask nothing about bundles', async () => {
    await run(submit);
    write({ 'units/b.service': `${readFileSync(at('a.service'), 'utf8')}Files=c:/etc/c\n` });
    write({ 'units/c': 'x'.repeat(1024) });
    const proxy = await ApiProxy.open(current());
    proxy.before = (call, response) => {
      if (!call.includes('/v1/trees')) return;
      const error = { code: 'forbidden', message: 'a reader may not do this' };
      response
        .writeHead(403, { 'content-type': 'application/json' })
        .end(JSON.stringify({ error }));
    };
    const planned = await proxy.run('plan --project shop units', { CURL_CA_BUNDLE: at('web.ca') });
    proxy.close();
    expect(planned).toMatchObject(printing('(c): 1 file, 1K'));
  });

  test('gets its login from ~/.netrc, and may redirect', async () => {
    answer = ({ url, headers }, response) => {
      if (headers.authorization !== `Basic ${btoa('me:word')}`) response.writeHead(401).end();
      else if (url === '/moved') response.end(archive);
      else response.writeHead(302, { location: '/moved' }).end();
    };
    const refused = await run(submit);
    expect(refused).toMatchObject(ending(1, `a.service:4: cannot download ${base}/shop.tgz: `));
    expect(refused.err).toMatch(/401.*~\/\.netrc/);
    write({ '.netrc': 'machine 127.0.0.1 login me password word\n' });
    expect(await run(submit)).toMatchObject({ status: 0 });
  });

  test('is refused with other bytes, without https, with another CA and without curl', async () => {
    answer = (_, response) => response.end('other');
    expect(await run(submit)).toMatchObject(ending(1, `the checksum ${hash('sha256', 'other')}`));
    const location = base.replace('https', 'http');
    answer = (_, response) => response.writeHead(302, { location }).end();
    expect(await run(submit)).toMatchObject(ending(1, 'redirects to a URL without https'));
    makeTls(current().dir, 'other');
    expect(await run(submit, { CURL_CA_BUNDLE: at('other.ca') })).toMatchObject(
      ending(1, 'certificate'),
    );
    expect(await run(submit, { PATH: at('tmp') })).toMatchObject(ending(1, 'curl cannot be run'));
    expect(await stored().list()).toEqual([]);
  });

  test('shows its progress on a terminal, and ends at Ctrl-C', async () => {
    answer = (_, response) => {
      response.writeHead(200, { 'content-length': 10 * 1024 ** 2 });
      const timer = setInterval(() => response.write(Buffer.alloc(1024)), 20);
      response.on('close', () => clearInterval(timer));
    };
    const running = new Following(current(), ['submit', at('a.service')], true, env);
    await running.until(`Downloading ${base}/shop.tgz (`);
    await running.until(' of 10M, ');
    expect(await running.interrupt()).toBe(130);
    expect(readdirSync(at('tmp'))).toEqual([]);
  });

  test('leaves no file behind if musterctl is killed', async () => {
    const child = spawn(process.execPath, [current().program('musterctl'), ...submit.split(' ')], {
      cwd: current().dir,
      env: { ...env, PATH: process.env['PATH'] },
    });
    // No buffer on the way holds this much, so musterctl has written some of it by then.
    answer = (_, response) =>
      response.write(Buffer.alloc(32 * 1024 ** 2), () => child.kill('SIGKILL'));
    expect(await once(child, 'exit')).toEqual([null, 'SIGKILL']);
    expect(readdirSync(at('tmp'))).toEqual([]);
  });
});

describe('in a repository', () => {
  const sync = () => run('sync --path units repo', { CACHE_DIRECTORY: current().dir });
  const git = (...args: string[]) =>
    execFileSync('git', ['-c', 'user.name=test', '-c', 'user.email=test@example.org', ...args], {
      cwd: at('repo'),
      env: { PATH: process.env['PATH'] },
      stdio: 'pipe',
    });

  function commit(files: Files): void {
    writeFiles(at('repo'), files);
    for (const args of [['init'], ['add', '-A'], ['commit', '-m', 'a change']]) git(...args);
  }

  beforeEach(() =>
    commit({
      'units/muster.yaml': 'project: shop\n',
      'units/web.service': `${simple}[X-Fleet]\nFiles=../dist:/opt/shop\nFiles=conf:/etc/shop\n`,
      'units/conf': 'workers: 2\n',
      'dist/web': 'x'.repeat(2048),
    }),
  );

  test('sync reads sources from the commit, and sends lost ones again', async () => {
    write({ 'repo/dist/uncommitted': '' });
    expect(await sync()).toMatchObject(printing('Sent 2K.'));
    expect((await run('plan repo/units')).out).toMatch(/from \w+-dirty/);
    rmSync(at('repo/dist/uncommitted'));
    expect(await run('plan --exit-code repo/units')).toMatchObject({ status: 0 });
    commit({ 'dist/web': 'y'.repeat(1024), 'units/conf': 'workers: 4\n' });
    expect((await sync()).out).toMatch(/1K to send\nSent 1K\./);
    expect((await sync()).out).toMatch(/^Nothing new/);
    const { digest } = (await readSource(current().dir, 'repo/dist')).manifest;
    await current().bundleReplicas.lose(digest);
    expect((await sync()).out).toMatch(/The files are on 1 machine\.\nNothing new/);
    expect(await stored().list()).toContain(digest);
  });

  test('sync keeps the undo of a commit that an earlier version has brought', async () => {
    const text = `${simple}EnvironmentFile=a.env\n`;
    commit({ 'units/web.service': text });
    await sync();
    commit({ 'units/web.service': `${text}Nice=1\n` });
    await sync();
    await run('rollout undo --yes --no-block shop 1');
    // To an earlier version, this file made no difference.
    commit({ 'units/a.env': 'A=1' });
    expect(await sync()).toMatchObject(printing('the rollback stays'));
  });

  test('no file from outside is sent', async () => {
    write({ 'private/id': 'x' });
    commit({ 'units/web.service.d/a.conf': `[X-Fleet]\nFiles=${at('private')}:/opt/x\n` });
    for (const ended of [await sync(), await run('apply --yes repo/units')])
      expect(ended).toMatchObject(ending(1, 'private is outside of the git repository'));
    expect(await stored().list()).toEqual([]);
  });
});
