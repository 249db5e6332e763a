import { once } from 'node:events';
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { request } from 'node:http';
import type { RequestOptions } from 'node:http';
import { text } from 'node:stream/consumers';
import { apiOperations } from '../../../api/src/operations.ts';
import { idOf, MadeUpCluster } from '../../../api/src/testing/made-up-cluster.ts';
import { pageBytes } from './testing/page-size.ts';
import { startWeb } from './testing/web-process.ts';
import type { WebProcess } from './testing/web-process.ts';

jest.setTimeout(60_000);

const name = 'api@1.service';
const restart = { units: [{ name, restart: true }] };
const started: WebProcess[] = [];
let cluster: MadeUpCluster;
let site: Awaited<ReturnType<typeof open>>;

/** Starts `musterctl web`, and calls it as the page does. */
async function open(args: string[] = [], endpoint = cluster.endpoint) {
  const web = await startWeb(endpoint, args);
  started.push(web);
  const { port, hash, pathname } = new URL(web.link);
  const target: RequestOptions =
    port === '' ? { socketPath: pathname } : { host: '127.0.0.1', port };
  const usual = { 'content-type': 'application/json', authorization: '' };
  const call = async (line: string, body?: unknown, headers: object = {}) => {
    const [method, path] = line.split(' ');
    const req = request({
      ...target,
      method,
      path,
      agent: false,
      headers: { ...usual, ...headers },
    });
    const [res] = await once(req.end(JSON.stringify(body)), 'response');
    return { status: res.statusCode, headers: res.headers, text: await text(res) };
  };
  const link = hash.replace('#link=', '');
  if (link !== '')
    usual.authorization = `Bearer ${JSON.parse((await call('POST /session', { link })).text).token}`;
  const status = async (...what: Parameters<typeof call>): Promise<number> =>
    (await call(...what)).status;
  return { web, port, link, call, status };
}

beforeAll(async () => {
  cluster = await MadeUpCluster.open(1, 2);
  await cluster.rollOut('shop', 'shop.service');
  site = await open();
});

afterAll(async () => {
  await Promise.all(started.map((web) => web.stop()));
  await cluster.api.close();
});

test('a link works once, Enter prints another, and nothing is read without a token', async () => {
  expect(await site.status('POST /session', { link: site.link })).toBe(401);
  const [, link] = (await site.web.nextLink()).split('#link=');
  for (const authorization of ['', `Bearer ${link}`]) {
    expect(await site.status('GET /v1/units', undefined, { authorization })).toBe(401);
    expect(await site.status('POST /v1/units', restart, { authorization })).toBe(401);
  }
  expect(await site.status('POST /session', { link })).toBe(200);
});

test.each(['/', '/v1/units'])('%s is refused for other hosts and sites', async (path) => {
  const statusWith = (headers: object) => site.status(`GET ${path}`, undefined, headers);
  for (const host of [
    `example.test:${site.port}`,
    `localhost.example.test:${site.port}`,
    '127.0.0.1',
  ])
    expect(await statusWith({ host })).toBe(403);
  for (const from of ['cross-site', 'same-site'])
    expect(await statusWith({ 'sec-fetch-site': from })).toBe(403);
  expect(
    await statusWith({ host: `localhost:${site.port}`, 'sec-fetch-site': 'same-origin' }),
  ).toBe(200);
});

test.each(['GET /', 'GET /v1/units', 'OPTIONS /v1/units'])(
  '%s has the policy, and neither cookies nor CORS',
  async (line) => {
    const { headers } = await site.call(line, undefined, { origin: 'http://example.test' });
    expect(headers['content-security-policy']).toMatch(
      /^default-src 'none'; script-src 'self';.* trusted-types 'none'$/,
    );
    expect(Object.keys(headers).filter((header) => /cookie|access-control/.test(header))).toEqual(
      [],
    );
  },
);

test('every route of the API that is not in the list is refused', async () => {
  const passed: string[] = [];
  for (const route of [...Object.keys(apiOperations), '/metrics', '/fleet/v1/units']) {
    const path = route
      .replace('{id}', idOf(0))
      .replace('{project}', 'shop')
      .replace(/\{\w+\}/, name);
    for (const method of ['GET', 'PUT', 'POST', 'PATCH', 'DELETE']) {
      const status = await site.status(
        `${method} ${path}?follow=false`,
        method.startsWith('P') ? restart : undefined,
      );
      if (status !== 403) passed.push(`${method} ${route} ${status}`);
    }
  }
  const reads =
    'version cluster causes machines machines/{id}/drain machines/{id}/use use traffic units units/{name} units/{name}/explanation units/{name}/journal states failed-changes projects projects/{project} projects/{project}/revisions routes updates events machines/{id}/use-history machines/{id}/details projects/{project}/use-history projects/{project}/variables backup-storage credentials data-backups encryption firewall notify';
  expect(passed.sort()).toEqual(
    [
      ...reads.split(' ').map((read) => `GET /v1/${read} 200`),
      'POST /v1/units 200',
      // musterd itself answers this, because no sync has run.
      'GET /v1/projects/{project}/attempt/log 404',
    ].sort(),
  );
});

test.each([
  '/v1/units/../brake',
  '/v1/units/..%2Fa.service',
  '/v1/units/%2e%2e/journal',
  '//v1/units',
  '/../package.json',
])('the path %s is refused', async (path) => {
  expect(await site.status(`GET ${path}`)).toBe(403);
});

test('a write cannot bring a program or create an instance', async () => {
  const file = '[Service]\nExecStart=/bin/echo %i\n';
  await cluster.api.request('PUT', '/v1/units/job@.service', { body: { file } });
  const { revision } = cluster.api.cluster.store;
  const create = { name: 'job@new.service', desiredState: 'launched' };
  for (const units of [
    [{ name, file, replace: true }],
    [create],
    [{ name }, create],
    [{ name, desiredState: 'inactive' }],
    [null],
    name,
  ]) {
    expect([units, await site.status('POST /v1/units', { units })]).toEqual([units, 403]);
  }
  expect(await site.status('POST /v1/units', restart, { 'content-type': 'text/plain' })).toBe(415);
  expect(await site.status('POST /v1/units', 'x'.repeat(5000))).toBe(413);
  expect(await site.status('POST /v1/units')).toBe(400);
  expect(cluster.api.cluster.store.revision).toBe(revision);
});

test('an undo names a revision and its plan, and can bring nothing else', async () => {
  const units = [
    { name: 'shop.service', file: '[Service]\nExecStart=/bin/v2\n', desiredState: 'launched' },
  ];
  await cluster.api.request('POST', '/v1/projects/shop/revisions', { body: { units } });
  const { id, base } = JSON.parse((await site.call('GET /undo?project=shop&to=1')).text);
  const undo = { undo: 1, base, plan: id };
  const post = 'POST /undo?project=shop';
  const { revision } = cluster.api.cluster.store;
  for (const body of [{ units }, { destroy: true }, { undo: 1, base }])
    expect(await site.status(post, body)).toBe(403);
  for (const stale of [{ base: 1 }, { plan: 'another' }])
    expect(await site.status(post, { ...undo, ...stale })).toBe(409);
  for (const query of ['project=..&to=1', 'project=shop&to=x', 'to=1'])
    expect(await site.status(`GET /undo?${query}`)).toBe(400);
  expect(await site.status('GET /journal?project=nothing')).toBe(404);
  const reader = await open([], await cluster.api.serveReaders());
  const team = await open(['--listen', `unix:${cluster.api.socketPath}.team`]);
  for (const { status } of [reader, team, await open(['--read-only'])])
    expect(await status(post, undo)).toBe(403);
  for (const path of ['undo', 'diff', 'journal', 'failure-log'])
    expect(await reader.status(`GET /${path}?project=shop&from=1&to=2`)).toBe(403);
  expect(cluster.api.cluster.store.revision).toBe(revision);
  expect(await site.status(post, { ...undo, units, destroy: true })).toBe(200);
  expect(JSON.parse((await site.call('GET /v1/projects/shop')).text)).toMatchObject({
    number: 3,
    restores: 1,
  });
});

test('a variable and a backup need the right to write, and an existing target', async () => {
  const [post, variable] = [
    'POST /variable?project=shop',
    { name: 'KEY', value: 'x'.repeat(9000) },
  ];
  const { revision } = cluster.api.cluster.store;
  const { call } = await open(['--read-only']);
  for (const line of [post, 'POST /backup'])
    expect((await call(line, variable)).text).toContain('the page may not make this call');
  expect(await site.status('POST /backup', { unit: name })).toBe(403);
  expect(await site.status(post, { ...variable, value: null })).toBe(403);
  expect(await site.status('POST /variable?project=nothing', variable)).toBe(404);
  expect(cluster.api.cluster.store.revision).toBe(revision);
  expect(await site.status(post, variable)).toBe(200);
});

test('--read-only refuses writes, and Ctrl-C ends it', async () => {
  const { status, web } = await open(['--read-only']);
  expect([await status('GET /v1/units'), await status('POST /v1/units', restart)]).toEqual([
    200, 403,
  ]);
  expect(await web.stop()).toBe(0);
});

test("a team's socket only reads, can be linked to, and is taken over after a crash", async () => {
  const path = `${cluster.api.socketPath}.page`;
  const args = ['--listen', `unix:${path}`];
  await (await open(args)).web.stop('SIGKILL');
  const { status, web } = await open(args);
  await expect(open(args)).rejects.toThrow(/status 1: .*it is in use/);
  expect(statSync(path).mode & 0o777).toBe(0o660);
  expect([await status('GET /v1/units'), await status('POST /v1/units', restart)]).toEqual([
    200, 403,
  ]);
  const linked = { 'sec-fetch-site': 'cross-site', 'sec-fetch-mode': 'navigate' };
  expect([
    await status('GET /', undefined, linked),
    await status('GET /v1/units', undefined, linked),
  ]).toEqual([200, 403]);
  expect([await web.stop('SIGTERM'), existsSync(path)]).toEqual([0, false]);
  writeFileSync(path, 'no socket');
  await expect(open(args)).rejects.toThrow('it is in use');
  expect(readFileSync(path, 'utf8')).toBe('no socket');
});

test('bad arguments get one sentence and their exit status', async () => {
  const missing = `${cluster.endpoint}.missing`;
  await expect(open(['--port', '70000'])).rejects.toThrow(/status 2: .*from 1 to 65535/);
  await expect(open(['--listen', 'tcp:127.0.0.1:0'])).rejects.toThrow(/status 2: .*reverse proxy/);
  await expect(open(['--port', site.port])).rejects.toThrow(
    /status 1: .*in use; choose another --port/,
  );
  await expect(open(['--listen', `${missing}/a`])).rejects.toThrow(
    /status 1: .*directory does not exist/,
  );
  await expect(open([], missing)).rejects.toThrow(/status 3: .*cannot reach/);
});

test('the page is at most 45 KB', async () => {
  expect(await pageBytes(site.web.link)).toBeLessThanOrEqual(45_000);
});

test('the page uses no built-in that browsers of spring 2024 lack', async () => {
  const script = await (await fetch(new URL('/page.js', site.web.link))).text();
  const newer = [
    /getOrInsert|\bTemporal\b|RegExp\.escape|Error\.isError|Promise\.try|\bIterator\./,
    // The bundler turns `using` into helpers that name SuppressedError.
    /Symbol\.(?:asyncD|d)ispose|DisposableStack|SuppressedError/,
    /\.(?:union|intersection|difference|symmetricDifference|is(?:Subset|Superset)Of|isDisjointFrom)\(/,
    // Arrays have most methods of iterators too, so these are recognised by what precedes them.
    /(?:\.(?:keys|values|entries)\(\)|\.matchAll\([^()]*\))\.(?!next\b)\w+\(|\.toArray\(\)/,
  ];
  expect(script).toContain('Map.groupBy');
  expect(newer.flatMap((pattern) => pattern.exec(script)?.[0] ?? [])).toEqual([]);
});
