// needs: haproxy
import { execSync } from 'node:child_process';
import { once } from 'node:events';
import { Agent } from 'node:http';
import type { IncomingMessage, RequestOptions, ServerResponse } from 'node:http';
import type { Address } from '@muster/core/model/address';
import { surgeNameOf } from '@muster/core/unit-file/surge-name';
import { IngressMachine, haproxies } from '../testing/ingress-machine.ts';
import type { ProxyRecords } from '../testing/proxy-records.ts';

jest.setTimeout(120_000);

type Program = Awaited<ReturnType<IngressMachine['program']>>;

const a = 'http://a.test/';

let entry: IngressMachine;
let records: ProxyRecords;
let programs: Program[];
/** HAProxy has a pool for each thread, and one client connection stays with one thread. */
let agent: Agent;

const start = (name: string) => Promise.all([1, 2, 3, 4].map(() => entry.program(name)));
const takeRequests = () => programs.flatMap(({ requests }) => requests.splice(0));

function publish(all: Program[], more: Partial<Address> = {}, nameOf = (name: string) => name) {
  for (const [i, { port }] of all.entries()) {
    const routes = [{ host: 'a.test', path: '/', isPlain: true, port, hasReuse: true as const }];
    records.copy(nameOf(`web@${i}.service`), port, [], { routes, ...more });
  }
}

function end(all: readonly Program[]): void {
  for (const { server } of all) server.close().closeAllConnections();
}

/** Whether the proxy offers the instance to keep the connection of this request. */
async function isKept(options?: RequestOptions, url = a): Promise<boolean> {
  takeRequests();
  expect(await entry.ask(url, options)).toBe('old');
  return takeRequests()[0]?.headers.connection !== 'close';
}

describe.each(haproxies())('HAProxy of $system', ({ command }) => {
  beforeEach(async () => {
    entry = new IngressMachine(command);
    ({ records } = entry);
    agent = new Agent({ keepAlive: true });
    programs = await start('old');
    records.configure('a.test', { hasReuse: true });
    publish(programs);
    await entry.start();
    await entry.untilReused(programs);
  });

  afterEach(() => {
    agent.destroy();
    return entry.close();
  });

  test('only GET and HEAD without a body share connections, and take the instances in turn', async () => {
    for (let i = 0; i < 40; i++) await entry.ask(a, { agent });
    expect(programs.map(({ requests }) => requests.length)).toEqual([10, 10, 10, 10]);
    expect(new Set(takeRequests().map(({ socket }) => socket)).size).toBeLessThan(40);
    expect(await isKept({ method: 'POST' })).toBe(false);
    expect(await isKept({ method: 'DELETE' })).toBe(false);
    expect(await isKept({ headers: { 'content-length': 0 } })).toBe(false);
    expect(entry.log).not.toMatch(/WARNING.*(config|parsing)/);
  });

  test('a dropped POST arrives once, and a dropped GET twice', async () => {
    for (let i = 0; i < 4; i++) await entry.ask(a, { agent });
    takeRequests();
    expect(await entry.ask(`${a}crash`, { agent })).toBe(502);
    expect(await entry.ask(`${a}crash`, { agent, method: 'POST' })).toBe(502);
    const methods = takeRequests().map(({ method = '' }) => method);
    expect(methods.sort()).toEqual(['GET', 'GET', 'POST']);
  });

  test('a POST that an instance has read and then dropped always gets a 502', async () => {
    for (let i = 0; i < 100; i++) {
      await entry.ask(a, { agent });
      expect(await entry.ask(`${a}crash`, { agent, method: 'POST' })).toBe(502);
    }
    expect(takeRequests().filter(({ method }) => method === 'POST')).toHaveLength(100);
  });

  test.each([
    [413, { 'content-length': 50_000 }, 'close'],
    [413, { 'transfer-encoding': 'chunked' }, 'close'],
    [413, { 'content-length': 100 }, undefined],
    [200, { 'content-length': 50_000 }, undefined],
  ])('a %d for an upload with %j has Connection: %s', async (status, headers, connection) => {
    for (const { server } of programs) {
      server.on('request', (request: IncomingMessage, response: ServerResponse) => {
        request.resume().on('end', () => response.writeHead(status, { 'content-length': 0 }).end());
      });
    }
    const upload = entry.request(`${a}hang`, { agent, method: 'POST', headers });
    upload.end(Buffer.alloc('content-length' in headers ? headers['content-length'] : 100));
    const [response] = (await once(upload, 'response')) as [IncomingMessage];
    expect([response.statusCode, response.headers.connection]).toEqual([status, connection]);
  });

  // The upload pauses, because HAProxy 2 loses the 502 if it is writing the body at that moment.
  test('a POST that an instance drops in the middle of its body gets a 502, and arrives once', async () => {
    for (const { server } of programs) {
      server.on('request', (request: IncomingMessage) => {
        if (request.url === '/hang') request.once('data', () => request.socket.destroy());
      });
    }
    const headers = { 'content-length': 2 };
    for (let i = 0; i < 100; i++) {
      await entry.ask(a, { agent });
      const upload = entry.request(`${a}hang`, { agent, method: 'POST', headers });
      upload.write('x');
      const [response] = (await once(upload, 'response')) as [IncomingMessage];
      upload.destroy();
      expect(response.statusCode).toBe(502);
    }
    expect(takeRequests().filter(({ method }) => method === 'POST')).toHaveLength(100);
  });

  test('a POST that is dropped unread arrives once, and from HAProxy 3.0 on always gets a 502', async () => {
    const isOld = execSync(`${command} -v`, { encoding: 'utf8' }).includes('HAProxy version 2.');
    for (const { server } of programs) {
      server.on('request', ({ url, socket }: IncomingMessage) => {
        if (url === '/hang') socket.destroy();
      });
    }
    for (let i = 0; i < 20; i++) {
      await entry.ask(a, { agent });
      takeRequests();
      const status = await entry.ask(`${a}hang`, { agent, method: 'POST' }).catch(() => 'closed');
      const requests = takeRequests();
      expect(requests).toHaveLength(1);
      // A client may repeat its request after a close, which is safe only if the body was incomplete.
      expect(isOld && !requests[0]?.complete ? [502, 'closed'] : [502]).toContain(status);
    }
  });

  test('no request fails if a program closes each connection just when it is reused', async () => {
    const used = new Set<unknown>();
    let dropped = 0;
    for (const { server } of programs) {
      server.prependListener('request', ({ socket }: IncomingMessage) => {
        if (used.size < used.add(socket).size) return;
        dropped += 1;
        socket.destroy();
      });
    }
    await entry.until(async () => {
      expect(await entry.ask(a, { agent, localAddress: '127.0.0.3' })).toBe('old');
      return dropped >= 8;
    });
    const clients = takeRequests().map(({ headers }) => headers['x-forwarded-for']);
    expect(new Set(clients)).toEqual(new Set(['127.0.0.3']));
  });

  test('a request waits after all instances have crashed', async () => {
    end(programs);
    const answer = entry.ask(a);
    await entry.until(() => / 503 |0 active/.test(entry.requestLog));
    programs[0]?.server.listen(programs[0].port, '127.0.0.1');
    expect(await answer).toBe('old');
  });

  test('a switch lets an open request finish, and an instance takes over from crashed surge copies', async () => {
    const arrival = Promise.race(programs.map(({ server }) => once(server, 'request')));
    const slow = entry.ask(`${a}hang`, { agent });
    const [request, response] = (await arrival) as [IncomingMessage, ServerResponse];
    for (const { server } of programs) server.keepAliveTimeout = 0;
    for (let i = 0; i < 4; i++) await entry.ask(a, { agent });
    const surge = await start('surge');
    publish(surge, {}, surgeNameOf);
    publish(programs, { isStandby: true });
    await entry.untilReused(surge);
    await entry.until(() => records.ports.length === 5);
    expect(records.ports).toContain(request.socket.localPort);
    response.end('late');
    expect(await slow).toBe('late');
    await entry.until(() => records.ports.length === 4);
    expect(await entry.ask(a, { agent })).toBe('surge');
    end(surge);
    expect(await entry.ask(a, { agent })).toBe('old');
    expect(entry.host.reloads).toBe(0);
  });

  test('the idle connections of an old worker do not delay a stop', async () => {
    for (const { server } of programs) server.keepAliveTimeout = 0;
    const arrivals = programs.map(({ server }) => once(server, 'request'));
    const answers: Promise<unknown>[] = [];
    while (answers.length < programs.length) {
      answers.push(entry.ask(`${a}hang`, { agent }));
      await entry.until(() => takeRequests().length > 0);
    }
    const [last, ...others] = (await Promise.all(arrivals)) as [unknown, ServerResponse][];
    records.route('b.test');
    await entry.loaded();
    for (const [, response] of others) response.end('late');
    publish(programs, { isUp: false });
    await entry.until(() => records.ports.length === 1);
    last?.[1].end('late');
    expect(await Promise.all(answers)).toEqual(programs.map(() => 'late'));
  });

  test('access rules, timeouts and response headers apply, and other directives end the reuse', async () => {
    const office = { localAddress: '127.0.0.3' };
    records.configure('a.test', { hasReuse: true, allow: ['127.0.0.3'], timeoutMs: 1000 });
    records.set('route-haproxy.a.test', 'http-response set-header X-Own yes\n');
    await entry.loaded();
    await entry.untilReused(programs);
    await entry.answers(a, 403);
    expect(await isKept(office)).toBe(true);
    const [response] = await once(entry.request(a, office).end(), 'response');
    expect((response as IncomingMessage).resume().headers['x-own']).toBe('yes');
    takeRequests();
    expect([await entry.ask(`${a}hang`, office), takeRequests().length]).toEqual([504, 1]);
    records.set('route-haproxy.a.test', 'http-request add-header X-Own yes');
    await entry.loaded();
    await entry.until(async () => !(await isKept(office)));
  });

  test('a longer path and a copy without the option get no reused connection', async () => {
    const paths = [
      { path: '/', isPlain: true, hasReuse: true as const },
      { path: '/api', isPlain: true },
    ];
    const modRevision = ++records.revision;
    records.routes.put('a.test', { host: 'a.test', project: null, paths, modRevision });
    records.copy('api.service', (await entry.program('api')).port, ['a.test/api']);
    await entry.loaded();
    await entry.untilReused(programs);
    await entry.answers(`${a}api/x`, 'api');
    records.copy('web@0.service', programs[0]?.port ?? 0);
    await entry.untilReused([]);
    expect(await isKept()).toBe(false);
  });
});
