// needs: git
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { createServer } from 'node:http';
import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { tryOrNull } from '@muster/core/runtime/errors';
import { writeFiles } from '@muster/project-files/testing/write-files';
import { until } from '../../../../registry/src/testing/fixture.ts';
import { useCliCluster } from '../../../cli/src/testing/cli-cluster.ts';

const cli = useCliCluster();
const at = (...names: string[]): string => join(cli().dir, ...names);
const read = (file: string): string => fs.readFileSync(at(file), 'latin1');
const photoBytes = 500_000;
const failure = (text: string) => ({ status: 1, err: expect.stringContaining(text) });
let env: Record<string, string>;

function git(...args: string[]): string {
  const identity = ['-c', 'user.name=test', '-c', 'user.email=test@example.org'];
  const options = { cwd: at('repo'), env: { PATH: process.env['PATH'] }, stdio: 'pipe' } as const;
  return execFileSync('git', [...identity, ...args], options).toString();
}

function commit(line: string, ...flags: string[]): void {
  writeFiles(at('repo'), { 'units/a.service': `[Service]\nExecStart=/bin/true\n${line}\n` });
  git('add', '-A');
  git('commit', '-m', 'a change', ...flags);
}

const replacePhoto = () => fs.writeFileSync(at('repo/photo'), randomBytes(photoBytes));
const sync = (...args: string[]) => cli().run('musterctl', ['sync', '--path=units', ...args], env);
const photosDownloaded = (): number => Math.floor(fs.statSync(at('packs')).size / photoBytes);
const directories = (): string[] => fs.readdirSync(at('cache')).filter((n) => n.startsWith('git-'));
const cachedFiles = (): string[] =>
  fs
    .readdirSync(at('cache'), { recursive: true, encoding: 'utf8' })
    .map((name) => join('cache', name))
    .filter((file) => fs.statSync(at(file)).isFile());

beforeEach(() => {
  env = {
    MUSTER_ENDPOINT: cli().socket,
    HOME: cli().dir,
    CACHE_DIRECTORY: at('cache'),
    GIT_TRACE_PACKFILE: at('packs'),
  };
  fs.mkdirSync(at('cache'));
  writeFiles(at('repo'), { 'units/muster.yaml': 'project: shop\n' });
  git('init', '-b', 'main');
  replacePhoto();
  commit('Nice=1');
});

describe('the cached clone', () => {
  test('saves each second download, and keeps only the last commit', async () => {
    commit('wrong');
    expect(await sync('repo')).toMatchObject(failure('is not an option'));
    expect(await sync('repo')).toMatchObject(failure('is not an option'));
    commit('Nice=2', '--amend');
    expect((await sync('repo')).out).toContain('Revision 1');
    expect(photosDownloaded()).toBe(1);

    replacePhoto();
    commit('Nice=3');
    expect((await sync('repo')).out).toContain('Revision 2');
    expect(cachedFiles().map(read).join('').length).toBeLessThan(1.1 * photoBytes);
    expect(fs.statSync(at('cache', ...directories())).mode & 0o777).toBe(0o700);
    git('reset', '--hard', 'HEAD~');
    expect((await sync('repo')).out).toContain('Revision 3');
  });

  test('is replaced if it has a stale lock or a damaged pack', async () => {
    await sync('repo');
    fs.writeFileSync(at('cache', ...directories(), 'shallow.lock'), '');
    commit('Nice=2');
    expect((await sync('repo')).out).toContain('Revision 2');
    const pack = cachedFiles().find((file) => file.endsWith('.pack')) ?? '';
    const damaged = fs.readFileSync(at(pack)).fill(0, 20);
    fs.rmSync(at(pack));
    fs.writeFileSync(at(pack), damaged);
    commit('Nice=3');
    expect((await sync('repo')).out).toContain('Revision 3');
    expect(photosDownloaded()).toBe(3);
  });

  test('does not hold up a second sync, and nothing stays of a killed one', async () => {
    await sync('repo');
    commit('Nice=2');
    const hook = `if mkdir ${at('held')}; then while [ -e ${at('held')} ]; do sleep 0.1; done; fi; exec`;
    git('config', '--file', at('.gitconfig'), 'uploadpack.packObjectsHook', hook);
    const args = [cli().program('musterctl'), 'sync', '--path=units', 'repo'];
    const held = spawn(process.execPath, args, { cwd: cli().dir, env: { ...process.env, ...env } });
    await until('the fetch', () => fs.existsSync(at('held')));
    expect((await sync('repo')).out).toContain('Revision 2');
    expect(directories()).toHaveLength(2);
    held.kill('SIGKILL');
    await once(held, 'exit');
    expect((await sync('repo')).status).toBe(0);
    expect(directories()).toEqual([expect.stringMatching(/^git-clone-/)]);
  });

  test('gives another URL no commits, and is removed a week after its last use', async () => {
    const id = git('rev-parse', 'HEAD').trim();
    await sync('--commit', id, 'repo');
    git('init', '--bare', at('other'));
    expect(await sync('--commit', id, 'other')).toMatchObject(failure('cannot fetch other'));
    fs.utimesSync(at('cache', ...directories()), 0, 0);
    await sync('other');
    expect(directories()).toEqual([]);
  });
});

describe('over http', () => {
  const secret = randomBytes(8).toString('hex');
  const token = String.raw`${secret}/+=@:%41#$(x)'"\n&`;
  const servers: Server[] = [];
  let logins: string[];
  let answers: string;
  let processes: string;

  async function listen(handle: (req: IncomingMessage, res: ServerResponse) => unknown) {
    const server = createServer((req, res) => void handle(req, res));
    servers.push(server);
    await once(server.listen(0, '127.0.0.1'), 'listening');
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}/repo`;
  }

  /** Asks for a login, and returns null, unless the request has one. */
  function loginOf({ headers }: IncomingMessage, res: ServerResponse): string | null {
    if (headers.authorization !== undefined) return atob(headers.authorization.slice(6));
    res.writeHead(401, { 'WWW-Authenticate': 'Basic realm="git"' }).end();
    return null;
  }

  async function serveGit(req: IncomingMessage, res: ServerResponse): Promise<unknown> {
    const login = loginOf(req, res);
    if (login === null) return;
    logins.push(login);
    if (!login.endsWith(`:${token}`))
      return res.writeHead(403, { 'Content-Type': 'text/plain' }).end(`error: ${login} is wrong`);
    for (const pid of fs.readdirSync('/proc'))
      for (const name of ['cmdline', 'environ'])
        processes += tryOrNull(() => fs.readFileSync(`/proc/${pid}/${name}`, 'latin1'));
    const isListing = req.method === 'GET';
    const { stdout } = spawnSync(
      'git',
      ['upload-pack', '--stateless-rpc', ...(isListing ? ['--advertise-refs'] : []), at('repo')],
      {
        input: Buffer.concat(await req.toArray()),
        env: { PATH: process.env['PATH'], GIT_PROTOCOL: String(req.headers['git-protocol']) },
      },
    );
    answers += stdout.toString('latin1');
    const type = `application/x-git-upload-pack-${isListing ? 'advertisement' : 'result'}`;
    return res.writeHead(200, { 'Content-Type': type }).end(stdout);
  }

  beforeEach(() => {
    [logins, answers, processes] = [[], '', ''];
    env['no_proxy'] = '127.0.0.1';
    writeFiles(cli().dir, { token: `${token}\r\n`, '.gitconfig': '[credential]\nhelper=store\n' });
  });
  afterEach(() => servers.splice(0).forEach((server) => server.close().closeAllConnections()));

  test('a token logs in, and is in no file and no process list', async () => {
    const url = await listen(serveGit);
    expect(await sync(url)).toMatchObject(failure('new sync --token'));
    expect(await sync('--token-file=token', url)).toMatchObject({ status: 0, err: '' });
    await sync('--token-file=token', '--token-user=gitlab+deploy-token-7', url);
    expect([...new Set(logins)]).toEqual([
      `x-token-auth:${token}`,
      `gitlab+deploy-token-7:${token}`,
    ]);
    expect(processes).toContain('remote-http');
    expect([processes, ...cachedFiles().map(read)].join().includes(secret)).toBe(false);
    expect(fs.existsSync(at('.git-credentials'))).toBe(false);
  });

  test('a wrong token is in no error, even if the server quotes it', async () => {
    const url = await listen(serveGit);
    for (const [content, text] of [
      ['s3cr3t-old', 'x-token-auth:[token] is wrong'],
      ['s3cr3t\nmore', 'must be one word'],
      ['\uFEFFs3cr3t', 'must be one word'],
      ['\n', 'must be one word'],
    ] as const) {
      writeFiles(cli().dir, { token: content });
      const ended = await sync('--token-file=token', url);
      expect(ended).toMatchObject(failure(text));
      expect(ended.err).not.toContain('s3cr3t');
    }
    expect((await sync('--token-file=s3cr3t', url)).err).toMatch(/^(?!.*s3cr3t).*cannot be read/);
  });

  test('a token follows no redirect', async () => {
    const serveOther = jest.fn(serveGit);
    const other = await listen(serveOther);
    const url = await listen((req, res) => {
      if (loginOf(req, res) === null) return;
      res.writeHead(302, { Location: new URL(req.url ?? '', other).href }).end();
    });
    expect(await sync('--token-file=token', url)).toMatchObject(failure('follows no redirect'));
    expect(serveOther).not.toHaveBeenCalled();
  });

  test('no refs of pull requests are listed, and a new default branch is noticed', async () => {
    const url = await listen(serveGit);
    git('update-ref', 'refs/pull/1/head', 'HEAD');
    git('tag', 'v1');
    for (const flags of [['--branch=main'], ['--tag=v*'], []])
      expect((await sync('--token-file=token', ...flags, url)).status).toBe(0);
    git('switch', '-c', 'next');
    commit('Nice=2');
    expect((await sync('--token-file=token', url)).out).toContain('Revision 2');
    expect(answers.includes('refs/pull/')).toBe(false);
  });
});
