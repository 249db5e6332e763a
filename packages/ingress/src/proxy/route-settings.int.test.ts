// needs: haproxy
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { Agent } from 'node:http';
import type { IncomingMessage, RequestOptions, ServerResponse } from 'node:http';
import * as http2 from 'node:http2';
import { connect } from 'node:net';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { buffer, text } from 'node:stream/consumers';
import { gunzipSync } from 'node:zlib';
import { surgeNameOf } from '@muster/core/unit-file/surge-name';
import { IngressMachine, haproxies } from '../testing/ingress-machine.ts';
import type { ProxyRecords } from '../testing/proxy-records.ts';

jest.setTimeout(120_000);

const a = 'http://a.test/';
/** The password of both is `secret`. */
const ann =
  'ann:$6$abcdefgh$ltjgWl6579NluT/Vi1nwEvcil.G5Nbc4NiXZaNGStk8PSwGfQv72N2CKPPrVACtLtip/cZ/1GM/O6IND4WQhG.';
const bob = 'bob:$2y$05$abcdefghijklmnopqrstuuOQiyCxlgf/oeuTqixKmWdcYUh4Hjl0a';
const [balancer, office, stranger] = ['127.0.0.2', '127.0.0.3', '127.0.0.4'];

let entry: IngressMachine;
let records: ProxyRecords;
let first: Awaited<ReturnType<IngressMachine['program']>>;

async function respond(url: string, options?: RequestOptions): Promise<IncomingMessage> {
  const [response] = (await once(entry.request(url, options).end(), 'response')) as [
    IncomingMessage,
  ];
  return response;
}

/** Starts the proxy with the directives that the guide shows below this heading. */
async function startWithRecipe(heading: string): Promise<void> {
  const guide = readFileSync(
    join(import.meta.dirname, '../../../../docs/guides/routes.md'),
    'utf8',
  );
  const [, lines = ''] = /```text\n([^`]+)```/.exec(guide.split(`# ${heading}\n`)[1] ?? '') ?? [];
  expect(lines).not.toBe('');
  records.set('route-haproxy.a.test', lines);
  await entry.start();
  await entry.loaded();
  expect(records.refused()).toEqual([]);
}

/** Sends a request after this PROXY header, and returns the status. */
async function statusAfter(header: string, localAddress: string, lines = ''): Promise<number> {
  const socket = connect({ host: entry.address, port: entry.httpPort, localAddress });
  socket.write(`${header}POST / HTTP/1.1\r\nHost: a.test\r\nConnection: close\r\n${lines}\r\n`);
  return Number((await text(socket).catch(() => '')).split(' ')[1] ?? 0);
}

/** Starts a server that speaks only HTTP/2, sends its name, echoes, and ends with a trailer. */
async function echoServer(name: string): Promise<{ port: number; close: () => void }> {
  const server = http2.createServer((request, response) => {
    response.addTrailers({ 'grpc-status': '0' });
    response.write(name);
    request.pipe(response);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return { port: (server.address() as AddressInfo).port, close: () => server.close() };
}

function call(session: http2.ClientHttp2Session): http2.ClientHttp2Stream {
  const headers = { 'content-type': 'application/grpc', te: 'trailers' };
  return session.request({ ':method': 'POST', ':authority': 'a.test', ...headers });
}

describe.each(haproxies())('HAProxy of $system', ({ command }) => {
  beforeEach(async () => {
    entry = new IngressMachine(command);
    ({ records } = entry);
    first = await entry.program('first');
    records.route('a.test');
    records.copy('web', first.port);
  });

  afterEach(() => entry.close());

  test('a password file that is missing or invalid lets nobody in', async () => {
    records.configure('a.test', { auth: ['users'] });
    records.acme.put('acme', { directory: '', thumbprint: 'print', modRevision: 1 });
    await entry.start();
    const answers = () =>
      Promise.all(
        [undefined, 'ann:wrong', 'ann:secret', 'bob:secret'].map((auth) => entry.ask(a, { auth })),
      );
    expect(await answers()).toEqual([503, 503, 503, 503]);
    records.set('users', `${ann}\r\n${bob}\n`);
    await entry.loaded();
    await entry.answers(a, 401);
    expect(await answers()).toEqual([401, 401, 'first', 'first']);
    for (let i = 0; i < 10; i += 1) expect(await entry.ask(a, { method: 'POST' })).toBe(401);
    expect(await entry.ask(`${a}.well-known/acme-challenge/token`)).toBe('token.print');
    await entry.answers(`${a}.well-known/muster/alive`, '');

    records.addresses.isRead = false;
    await entry.restartKeeper(() => entry.stopHaproxy());
    await entry.start(true);
    expect(await answers()).toEqual([401, 401, 'first', 'first']);
    records.addresses.isRead = true;

    records.set('others', bob);
    records.configure('a.test', { auth: ['others', 'users'] });
    await entry.loaded();
    await entry.until(async () => (await entry.ask(a, { auth: 'ann:secret' })) === 401);
    expect(await answers()).toEqual([401, 401, 401, 'first']);
    records.set('users', 'ann:sesame');
    await entry.loaded();
    await entry.until(async () => (await entry.ask(a, { auth: 'bob:secret' })) === 503);
    expect(records.refused()).toEqual(['users']);
    expect(JSON.stringify(records.report) + entry.log).not.toContain('sesame');
  });

  test('the program gets the Authorization header, unless a directive removes it', async () => {
    records.configure('a.test', { auth: ['users'] });
    records.set('users', ann);
    await entry.start();
    await entry.loaded();
    const headerFor = async (method: string): Promise<string | undefined> => {
      expect(await entry.ask(a, { method, auth: 'ann:secret' })).toBe('first');
      return first.requests.at(-1)?.headers.authorization;
    };
    expect(await headerFor('GET')).toBe(`Basic ${btoa('ann:secret')}`);
    records.set('route-haproxy.a.test', 'http-request del-header Authorization');
    await entry.loaded();
    await entry.until(async () => (await headerFor('GET')) === undefined);
    expect([await headerFor('POST'), await entry.ask(a)]).toEqual([undefined, 401]);
  });

  test('a copy gets no request before the proxy has loaded its access rules', async () => {
    await entry.start();
    const guarded = await entry.program('guarded');
    const checks = new AbortController();
    entry.host.stall = once(checks.signal, 'abort');
    const rules = { allow: [office] };
    records.configure('a.test', rules);
    records.configuredCopy('web', guarded.port, rules);
    try {
      await entry.answers(a, 503);
      await entry.until(() => records.ports.length === 0);
      expect(await entry.ask(a)).toBe(503);
    } finally {
      checks.abort();
    }
    await entry.answers(a, 403);
    expect(guarded.requests).toEqual([]);
    await entry.until(async () => (await entry.ask(a, { localAddress: office })) === 'guarded');
  });

  test('a forged X-Forwarded-For passes no allow-list', async () => {
    entry.trustedProxies = { networks: [balancer, '10.0.0.0/8'], hasProxyProtocol: false };
    records.configure('a.test', { allow: [`192.0.2.0/24 2001:db8::/32 ${office}`] });
    await entry.start();
    const agent = new Agent({ keepAlive: true });
    const cases: [sender: string, header: string | string[], client: string | 403][] = [
      [stranger, '192.0.2.1', 403],
      [stranger, `192.0.2.1, ${balancer}`, 403],
      [office, '203.0.113.9', office],
      [balancer, '192.0.2.1', '192.0.2.1'],
      [balancer, [], 403],
      [balancer, '2001:db8::1', '2001:db8::1'],
      [balancer, '192.0.2.1:4711', '192.0.2.1'],
      [balancer, '[2001:db8::1]:4711', '2001:db8::1'],
      [balancer, '[2001:db8::1], 10.1.1.1:80', '2001:db8::1'],
      [balancer, '[2001:db8::1]:1, [2001:db9::1]:2', 403],
      [balancer, '[2001:db8::1]:1 ", 203.0.113.9', 403],
      [balancer, '[2001:db8::1, 203.0.113.9', 403],
      [balancer, '192.0.2.1, [unknown]:1', 403],
      [balancer, '203.0.113.9, 192.0.2.7, 10.1.1.1', '192.0.2.7'],
      [balancer, '192.0.2.1, 203.0.113.9', 403],
      [balancer, '192.0.2.1, 10.1.1.1, 203.0.113.9', 403],
      [balancer, ['192.0.2.1', '203.0.113.9'], 403],
      [balancer, `${'192.0.2.1, '.repeat(30)}203.0.113.9`, 403],
      [balancer, '192.0.2.1, unknown', 403],
      [balancer, '192.0.2.1, ", 203.0.113.9', 403],
      [balancer, '192.0.2.1", 203.0.113.9', 403],
      [balancer, '192.0.2.1:1", 203.0.113.9', 403],
      [balancer, '2001:db8::1 ", 203.0.113.9', 403],
    ];
    // HAProxy 2 relays a DELETE like a POST.
    for (const method of ['GET', 'DELETE']) {
      for (const [localAddress, header, client] of cases) {
        const headers = { 'x-forwarded-for': header };
        const answer = await entry.ask(a, { agent, method, localAddress, headers });
        const seen =
          answer === 'first' ? first.requests.at(-1)?.headers['x-forwarded-for'] : answer;
        expect([method, localAddress, header, seen]).toEqual([
          method,
          localAddress,
          header,
          client,
        ]);
      }
    }
    agent.destroy();
    await entry.until(() => /192\.0\.2\.7:\d+ .*"DELETE/.test(entry.requestLog));
  });

  test('only a trusted proxy states the scheme, and a redirect waits for its target', async () => {
    entry.trustedProxies = { networks: [balancer], hasProxyProtocol: false };
    records.configure('a.test', { isPlain: false });
    records.route('b.test');
    records.configure('www.test', { redirectTo: 'b.test', auth: ['unset'] });
    records.configure('old.test', { redirectTo: 'a.test' });
    records.copy('old', first.port, ['old.test/']);
    await entry.start();
    const headers = { 'x-forwarded-proto': 'https' };
    for (const method of ['GET', 'DELETE']) {
      expect(await entry.ask(a, { method, headers, localAddress: stranger })).toBe(503);
      expect(await entry.ask(a, { method, headers, localAddress: balancer })).toBe('first');
      expect(first.requests.at(-1)?.headers).toMatchObject(headers);
    }
    const moved = await respond('http://www.test/', { path: '/x?y' });
    expect([moved.statusCode, moved.headers.location]).toEqual([308, '//b.test/x?y']);
    expect(await entry.ask('http://old.test/')).toBe('first');
  });

  test('the PROXY header counts only from a trusted proxy, and the health check needs none', async () => {
    entry.trustedProxies = { networks: [balancer, entry.address], hasProxyProtocol: true };
    records.configure('a.test', { allow: ['192.0.2.0/24'] });
    await entry.start();
    const from = (client: string): string => `PROXY TCP4 ${client} 198.51.100.1 1000 80\r\n`;
    const forged = 'X-Forwarded-For: 192.0.2.1\r\n';
    expect([
      await statusAfter(from('192.0.2.1'), balancer),
      await statusAfter(from('203.0.113.9'), balancer, forged),
      await statusAfter('', balancer, forged),
      await statusAfter(from('192.0.2.1'), stranger),
      await statusAfter('', stranger, forged),
    ]).toEqual([200, 403, 0, 400, 403]);
    const alive = `${a}.well-known/muster/alive`;
    expect(await entry.ask(alive, { localAddress: entry.address })).toBe('');
  });

  test('affinity keeps a client on its copy by its cookie, or else by its address', async () => {
    records.configure('a.test', { hasAffinity: true });
    await entry.start();
    const later = await entry.program('later');
    records.copy('later', later.port);
    let [cookie, localAddress, clients] = ['', '', 0];
    await entry.until(async () => {
      localAddress = `127.0.1.${(clients++ % 200) + 1}`;
      const response = await respond(a, { localAddress });
      cookie = response.headers['set-cookie']?.[0]?.split(';')[0] ?? '';
      return (await text(response)) === 'later';
    });
    for (let i = 0; i < 4; i += 1) expect(await entry.ask(a, { localAddress })).toBe('later');
    const addresses = Array.from({ length: 20 }, (_, i) => `127.0.3.${i + 1}`);
    const choices = () =>
      Promise.all(addresses.map((each) => entry.ask(a, { localAddress: each })));
    const before = await choices();
    // A new process has the servers in another order, like the proxy of another machine.
    await entry.restartHaproxy();
    expect(await choices()).toEqual(before);
    for (let i = 1; i < 10; i += 1) {
      const options = { headers: { cookie }, localAddress: `127.0.2.${i}` };
      expect(await entry.ask(a, options)).toBe('later');
    }
    records.addresses.put('later', null);
    await entry.until(async () => (await entry.ask(a, { headers: { cookie } })) === 'first');
  });

  test('an HTTP/2 stream outlives a deploy, and an idle client delays no stop', async () => {
    const [old, next] = [await echoServer('old'), await echoServer('next')];
    await entry.start();
    records.configuredCopy('web', old.port, { isH2c: true });
    await entry.until(() => !records.ports.includes(first.port));
    const session = http2.connect(`http://${entry.address}:${entry.httpPort}`);
    const stream = call(session);
    stream.write('.');
    await once(stream, 'readable');
    records.configuredCopy('web', next.port, { isH2c: true });
    await entry.until(async () => (await text(call(session).end())) === 'next');
    expect(records.ports).toContain(old.port);
    const trailers = once(stream, 'trailers');
    expect(await text(stream.end('end'))).toBe('old.end');
    expect((await trailers)[0]).toMatchObject({ 'grpc-status': '0' });
    await entry.until(() => !records.ports.includes(old.port));
    expect(entry.host.reloads).toBe(0);
    session.destroy();
    for (const server of [old, next]) server.close();
  });

  test('an HTTP/2 instance takes over from its surge copy while musterd is away', async () => {
    const [old, surge] = [await echoServer('old'), await echoServer('surge')];
    await entry.start();
    const routes = [
      { host: 'a.test', path: '/', isPlain: true, port: old.port, isH2c: true as const },
    ];
    records.configuredCopy(surgeNameOf('web'), surge.port, { isH2c: true });
    records.copy('web', old.port, [], { routes, isStandby: true });
    await entry.until(() => records.ports.join() === String(surge.port));
    const session = http2.connect(`http://${entry.address}:${entry.httpPort}`);
    await entry.restartKeeper(async () => {
      expect(await text(call(session).end())).toBe('surge');
      surge.close();
      expect(await text(call(session).end())).toBe('old');
    });
    expect(entry.host.reloads).toBe(0);
    session.destroy();
    old.close();
  });

  test('a server in the directives gets the share that its weight says', async () => {
    const { port } = await entry.program('own');
    records.set('route-haproxy.a.test', `server own 127.0.0.1:${port} weight 2`);
    await entry.start();
    await entry.loaded();
    records.copy('later', (await entry.program('later')).port);
    await entry.answers(a, 'later');
    const answers = [];
    for (let i = 0; i < 40; i += 1) answers.push(await entry.ask(a));
    expect(Math.abs(answers.filter((each) => each === 'own').length - 20)).toBeLessThan(3);
  });

  test("the guide's compression shrinks a page, and holds no server-sent event back", async () => {
    await startWithRecipe('Compress responses');
    const page = '<p>Hello</p>\n'.repeat(5000);
    const streams: ServerResponse[] = [];
    first.server.removeAllListeners('request').on('request', (request, response) => {
      if (request.url === '/events')
        streams.push(response.setHeader('content-type', 'text/event-stream'));
      else response.setHeader('content-type', 'text/html; charset=utf-8').end(page);
      streams[0]?.write('data: 1\n\n');
    });
    const headers = { 'accept-encoding': 'gzip, br' };
    for (const method of ['GET', 'POST']) {
      const response = await respond(a, { method, headers });
      expect(response.headers['content-encoding']).toBe('gzip');
      const body = await buffer(response);
      expect(body.length).toBeLessThan(page.length / 10);
      expect(gunzipSync(body).toString()).toBe(page);
    }
    expect(await entry.ask(a)).toBe(page);

    const events = await respond(`${a}events`, { headers });
    try {
      expect(events.headers['content-encoding']).toBeUndefined();
      expect(String(await once(events, 'data'))).toBe('data: 1\n\n');
      streams[0]?.write('data: 2\n\n');
      expect(String(await once(events, 'data'))).toBe('data: 2\n\n');
    } finally {
      events.destroy();
    }
  });

  test("the guide's rate limit refuses one client, also behind a balancer, and no other", async () => {
    entry.trustedProxies = { networks: [balancer], hasProxyProtocol: false };
    await startWithRecipe('Limit the rate of requests');
    const askAs = (client: string, method = 'GET') =>
      entry.ask(a, { method, localAddress: balancer, headers: { 'x-forwarded-for': client } });
    const burst = (size: number) =>
      Promise.all(Array.from({ length: size }, (_, i) => askAs(stranger, i % 2 ? 'GET' : 'PUT')));
    for (let i = 0; i < 5; i += 1) expect(await burst(20)).not.toContain(429);
    expect(await burst(20)).toContain(429);
    expect(await entry.ask(a, { localAddress: stranger })).toBe(429);
    expect([await askAs(office), await askAs(office, 'PUT')]).toEqual(['first', 'first']);
  });

  test('a hanging application leaves connections to the others, and has its time limit', async () => {
    records.set('route-haproxy.global', 'maxconn 40');
    records.configure('b.test', { timeoutMs: 1000 });
    records.copy('other', (await entry.program('other')).port, ['b.test/']);
    await entry.start();
    await entry.loaded();
    const agent = new Agent({ keepAlive: true });
    const refusals: IncomingMessage[] = [];
    for (let sent = 1; sent <= 60; sent += 1) {
      const request = entry.request(`${a}hang`, { agent }).on('error', () => undefined);
      request.end().on('response', (response) => refusals.push(response));
      await entry.until(() => first.requests.length + refusals.length === sent);
    }
    expect(first.requests.length).toBeGreaterThan(20);
    expect(first.requests.length).toBeLessThanOrEqual(32);
    expect(refusals[0]).toMatchObject({ statusCode: 503, headers: { connection: 'close' } });
    expect(await Promise.all(refusals.slice(-1).map(text))).toEqual([
      expect.stringContaining('<h1>Temporarily unavailable</h1>'),
    ]);
    const sessions = [];
    while (sessions.length < 10) {
      const session = http2.connect(`http://${entry.address}:${entry.httpPort}`);
      sessions.push(session.on('error', () => undefined));
      const stream = session.request({ ':authority': 'a.test' }).on('error', () => undefined);
      await new Promise((resolve) => stream.resume().on('close', resolve));
    }
    const last = sessions.at(-1);
    await entry.until(() => last?.destroyed === true);
    for (const session of sessions) session.destroy();
    expect(await entry.ask('http://b.test/')).toBe('other');
    expect(await entry.ask('http://b.test/hang')).toBe(504);
    agent.destroy();
  });

  test('a proxy that is about to stop closes kept connections, but still opens WebSockets', async () => {
    await entry.start();
    entry.setLeaving(true);
    await entry.answers(`${a}.well-known/muster/ready`, 503);
    const agent = new Agent({ keepAlive: true });
    expect((await respond(a, { agent })).resume().headers.connection).toBe('close');
    const key = { 'sec-websocket-key': 'dGhlIHNhbXBsZSBub25jZQ==' };
    const headers = { connection: 'upgrade', upgrade: 'websocket', ...key };
    const [response] = (await once(entry.request(a, { headers }).end(), 'upgrade')) as [
      IncomingMessage,
    ];
    expect(response.headers.connection).toBe('upgrade');
    response.socket.destroy();
  });
});
