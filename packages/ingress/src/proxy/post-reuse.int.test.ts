// needs: haproxy
import { once } from 'node:events';
import { Agent } from 'node:http';
import type { IncomingMessage, OutgoingHttpHeaders } from 'node:http';
import { connect } from 'node:http2';
import type { ClientHttp2Session } from 'node:http2';
import type { Address } from '@muster/core/model/address';
import { sumTraffic } from '@muster/core/model/traffic';
import { IngressMachine, haproxies } from '../testing/ingress-machine.ts';

jest.setTimeout(120_000);

type Program = Awaited<ReturnType<IngressMachine['program']>>;

const all = { hasReuse: true, hasPostReuse: true } as const;
const root = { path: '/', isPlain: true, ...all };

/** The ways in which a program drops a request for `/hang`, by the request's header `drop`. */
const drops: Record<string, (request: IncomingMessage) => unknown> = {
  unread: ({ socket }) => socket.destroy(),
  close: (request) => request.resume().on('end', () => request.socket.destroy()),
  reset: (request) => request.resume().on('end', () => request.socket.resetAndDestroy()),
};

let entry: IngressMachine;
let programs: Program[];
let agent: Agent;

const takeRequests = () => programs.flatMap(({ requests }) => requests.splice(0));

async function startProgram(): Promise<Program> {
  const program = await entry.program('web');
  program.server.on('request', (request: IncomingMessage) => {
    drops[String(request.headers['drop'])]?.(request);
  });
  return program;
}

function publish({ port }: Program, more: Partial<Address> = {}): void {
  const routes = [{ host: 'a.test', port, ...root }];
  entry.records.copy(`web@${port}.service`, port, [], { routes, ...more });
}

function beginPost(path: string, headers: OutgoingHttpHeaders) {
  const request = entry.request(`http://a.test${path}`, { agent, method: 'POST', headers });
  const status = new Promise((resolve) => {
    request.on('error', () => resolve('closed'));
    request.on('response', (response) => {
      response.resume().on('close', () => resolve(response.statusCode));
    });
  });
  return { request, status };
}

/** Returns the status, or `closed`, after which a browser would repeat the request. */
function post(path = '/', headers: OutgoingHttpHeaders = {}, size = 500): Promise<unknown> {
  const { request, status } = beginPost(path, headers);
  request.end(Buffer.alloc(size));
  return status;
}

function postOverHttp2(session: ClientHttp2Session, path: string, headers: OutgoingHttpHeaders) {
  const target = { ':method': 'POST', ':authority': 'a.test', ':path': path };
  const stream = session.request({ ...target, 'content-length': 500, ...headers });
  return new Promise((resolve) => {
    stream.on('response', (response) => resolve(response[':status']));
    for (const event of ['error', 'close']) stream.on(event, () => resolve('closed'));
    stream.resume().end(Buffer.alloc(500));
  });
}

/** Whether the proxy offers the instance to keep the connection of this POST. */
async function isKept(...args: Parameters<typeof post>): Promise<boolean> {
  takeRequests();
  expect(await post(...args)).toBe(200);
  return takeRequests()[0]?.headers.connection !== 'close';
}

describe.each(haproxies())('HAProxy of $system', ({ command }) => {
  beforeEach(async () => {
    entry = new IngressMachine(command);
    // These tests decide whether a version counts as tested, so they run on any version.
    entry.host.pretendedVersion = '3.0.11';
    agent = new Agent({ keepAlive: true });
    programs = [await startProgram(), await startProgram()];
    entry.records.configure('a.test', all);
    for (const program of programs) publish(program);
    await entry.start();
    await entry.untilReused(programs, 'once');
  });

  afterEach(() => {
    agent.destroy();
    return entry.close();
  });

  test('only POSTs that fit into the buffer share connections', async () => {
    for (let i = 0; i < 40; i++) await post();
    expect(programs.map(({ requests }) => requests.length)).toEqual([20, 20]);
    expect(new Set(takeRequests().map(({ socket }) => socket)).size).toBeLessThan(40);
    expect(await isKept('/', {}, 0)).toBe(true);
    expect(await isKept('/', {}, 8192)).toBe(true);
    expect(await isKept('/', {}, 8193)).toBe(false);
    expect(await isKept('/', { cookie: 'c'.repeat(9000) }, 8192)).toBe(false);
    expect(await isKept('/', { 'transfer-encoding': 'chunked' })).toBe(false);
    expect(await isKept('/', { expect: '100-continue', 'content-length': 500 })).toBe(false);
    expect(entry.log).not.toMatch(/WARNING.*(config|parsing)/);
  });

  test.each(['1.1', '2'])(
    'a dropped POST of HTTP/%s arrives once, and gets a 502',
    async (http) => {
      const session = connect(`http://${entry.address}:${entry.httpPort}`);
      const send = (path: string, headers: OutgoingHttpHeaders) =>
        http === '2' ? postOverHttp2(session, path, headers) : post(path, headers);
      const rounds = 25;
      const outcomes = new Set<string>();
      await Promise.all(
        Object.keys(drops).map(async (drop) => {
          for (let i = 0; i < rounds; i++) {
            outcomes.add(`none ${String(await send('/', {}))}`);
            outcomes.add(`${drop} ${String(await send('/hang', { drop }))}`);
          }
        }),
      );
      session.destroy();
      expect(takeRequests().length).toBe(2 * rounds * Object.keys(drops).length);
      expect(outcomes).toEqual(
        new Set(['none 200', ...Object.keys(drops).map((way) => `${way} 502`)]),
      );
    },
  );

  test('a POST that could not be sent goes to another instance, and each counts once', async () => {
    programs[0]?.server.close();
    for (let i = 0; i < 10; i++) expect(await post()).toBe(200);
    for (const drop of ['close', 'reset']) expect(await post('/hang', { drop })).toBe(502);
    expect(takeRequests().length).toBe(12);
    const counted = async () => {
      entry.skippedMs += 1000;
      return sumTraffic((await entry.keeper.traffic?.routes(60))?.[0]?.minutes ?? []);
    };
    await entry.until(async () => (await counted()).requests >= 12);
    const total = { requests: 12, errors: 2 };
    expect(await counted()).toMatchObject(total);
    expect(await entry.keeper.traffic?.copies()).toMatchObject([{ total }]);
  });

  test('no POST fails while instances are replaced, also if its body takes all that time', async () => {
    const slow = beginPost('/', { 'content-length': 2 });
    slow.request.write('x');
    const statuses: unknown[] = [];
    const done = new AbortController();
    const clients = [1, 2, 3].map(async () => {
      while (!done.signal.aborted) statuses.push(await post());
    });
    try {
      // First one instance keeps serving, and then none does.
      for (const count of [1, 2, 1, 2]) {
        const old = programs.filter(({ server }) => server.listening).slice(0, count);
        for (const program of old) publish(program, { isUp: false });
        await entry.until(() => old.every(({ port }) => !entry.records.ports.includes(port)));
        const next = await Promise.all(old.map(startProgram));
        for (const { server } of old) server.close().closeAllConnections();
        programs.push(...next);
        for (const program of next) publish(program);
        await entry.until(() =>
          next.every(({ requests }) => requests.some(({ headers }) => !headers.connection)),
        );
      }
    } finally {
      done.abort();
      await Promise.all(clients);
    }
    slow.request.end('x');
    statuses.push(await slow.status);
    expect(new Set(statuses)).toEqual(new Set([200]));
    expect(takeRequests().length).toBe(statuses.length);
  });

  test('a POST that is dropped after a reload has removed the option still gets a 502', async () => {
    for (let i = 0; i < 4; i++) await post();
    takeRequests();
    const arrival = Promise.race(programs.map(({ server }) => once(server, 'request')));
    const answer = post('/hang');
    const [request] = (await arrival) as [IncomingMessage];
    entry.records.configure('a.test', {});
    await entry.loaded();
    await entry.until(() => entry.log.includes('Proxy dropped-posts stopped'));
    request.socket.destroy();
    expect([await answer, takeRequests().length]).toEqual([502, 1]);
  });

  test('longer paths and access rules apply, and a copy with only "yes" ends the reuse', async () => {
    const { records } = entry;
    const paths = [
      root,
      { path: '/api', isPlain: true },
      { ...root, path: '/api/staff', allow: ['::1'] },
    ];
    const [api, modRevision] = [await startProgram(), ++records.revision];
    records.routes.put('a.test', { host: 'a.test', project: null, paths, modRevision });
    const routes = paths.slice(1).map((path) => ({ ...path, host: 'a.test', port: api.port }));
    records.copy('api.service', api.port, [], { routes });
    records.set('route-haproxy.a.test', 'http-response set-header X-Own yes\n');
    await entry.loaded();
    await entry.untilReused([...programs, api], 'once');
    expect([await post('/api/x'), await post('/api/staff')]).toEqual([200, 403]);
    expect(api.requests.map(({ headers }) => headers.connection)).toEqual(['close']);
    expect(entry.log).not.toMatch(/WARNING.*(config|parsing)/);
    records.configuredCopy('other.service', programs[0]?.port ?? 0, { hasReuse: true });
    await entry.untilReused([api], 'once');
    expect(await isKept()).toBe(false);
  });

  test('only a tenth of maxconn may wait for their bodies, also on one connection', async () => {
    entry.records.set('route-haproxy.global', 'maxconn 50\n');
    await entry.loaded();
    await entry.untilReused(programs, 'once');
    await entry.until(() => entry.log.includes('Proxy entry stopped'));
    const session = connect(`http://${entry.address}:${entry.httpPort}`);
    const headers = { ':method': 'POST', ':authority': 'a.test', 'content-length': 1 };
    const streams = Array.from({ length: 8 }, () => session.request(headers).resume());
    await entry.until(() => programs.flatMap(({ requests }) => requests).length === 3);
    await Promise.all(streams.map((stream) => once(stream.end('x'), 'close')));
    session.destroy();
    expect(takeRequests().filter((request) => !request.headers.connection).length).toBe(5);
    await entry.until(() => isKept());
  });

  test('an untested version is reported, and reuses connections only for GETs', async () => {
    entry.host.pretendedVersion = '2.8.5';
    await entry.until(() => entry.records.report?.untestedVersion === '2.8.5');
    await entry.untilReused([], 'once');
    await entry.untilReused(programs);
    expect(await isKept()).toBe(false);
  });
});
