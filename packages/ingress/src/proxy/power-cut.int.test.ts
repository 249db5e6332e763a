// needs: haproxy
import { once } from 'node:events';
import type { IncomingMessage, RequestOptions, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { IngressMachine, haproxies } from '../testing/ingress-machine.ts';
import type { ProxyRecords } from '../testing/proxy-records.ts';

jest.setTimeout(120_000);

type Program = Awaited<ReturnType<IngressMachine['program']>>;

const a = 'http://a.test/';
const ready = `${a}.well-known/muster/ready`;

/** HAProxy 2 responds to a request that is ended, and HAProxy 3 closes its connection. */
const unanswered: unknown = expect.stringMatching(/^(502|closed)$/);

let entry: IngressMachine;
let records: ProxyRecords;
/** This one answers `/hang` too. */
let near: Program;
let far: Program;

/** Returns a request that is open at the far instance. */
async function openAtFar(options?: RequestOptions) {
  const arrival = once(far.server, 'request') as Promise<[IncomingMessage, ServerResponse]>;
  for (;;) {
    near.requests.length = 0;
    const answer = entry.ask(`${a}hang`, options).catch(() => 'closed');
    const first = await Promise.race([arrival, answer]);
    if (Array.isArray(first)) return { answer, response: first[1] };
  }
}

async function openWebSocketAtFar(): Promise<Socket> {
  const headers = {
    connection: 'upgrade',
    upgrade: 'websocket',
    'sec-websocket-key': 'dGhlIHNhbXBsZSBub25jZQ==',
  };
  let isAtFar = false;
  far.server.once('upgrade', () => (isAtFar = true));
  for (;;) {
    const [, socket] = (await once(entry.request(a, { headers }).end(), 'upgrade')) as Socket[];
    if (isAtFar && socket) return socket.on('error', () => undefined).resume();
    socket?.destroy();
  }
}

function cutPower(): void {
  entry.silentPorts.add(far.port);
  records.addresses.put('far', null);
}

describe.each(haproxies())('HAProxy of $system', ({ command }) => {
  beforeEach(async () => {
    entry = new IngressMachine(command);
    ({ records } = entry);
    [near, far] = await Promise.all([entry.program('near'), entry.program('far')]);
    near.server.on('request', ({ url }: IncomingMessage, response: ServerResponse) => {
      if (url === '/hang') response.end('near');
    });
    records.route('a.test');
    records.copy('near', near.port);
    records.copy('far', far.port, undefined, { machine: 'far' });
    await entry.start();
  });

  afterEach(() => entry.close());

  test('a power cut repeats GET and HEAD, and ends the other requests of all workers', async () => {
    const open = async () => ({
      answers: [
        (await openAtFar()).answer,
        (await openAtFar({ method: 'HEAD' })).answer,
        (await openAtFar({ method: 'POST' })).answer,
        (await openAtFar({ headers: { 'content-length': 0 } })).answer,
      ],
      socket: await openWebSocketAtFar(),
    });
    const old = await open();
    records.route('b.test');
    await entry.loaded();
    const all = [old, await open()];
    near.requests.length = 0;
    cutPower();
    await entry.until(() => all.every(({ socket }) => socket.destroyed));
    for (const { answers } of all)
      expect((await Promise.all(answers)).map(String)).toEqual([
        'near',
        '',
        unanswered,
        unanswered,
      ]);
    const methods = near.requests.map(({ method = '' }) => method);
    expect(methods.sort()).toEqual(['GET', 'GET', 'HEAD', 'HEAD']);
    expect(near.requests[0]?.headers['x-forwarded-for']).toBe('127.0.0.1');
    expect(entry.log).not.toMatch(/WARNING.*(config|parsing)/);
  });

  test('a GET is repeated long before a client loses its connection', async () => {
    const { answer } = await openAtFar();
    const before = entry.probes;
    cutPower();
    expect(await answer).toBe('near');
    expect(entry.probes - before).toBeLessThan(20);
  });

  test('a GET that crashes its instance reaches no other one', async () => {
    expect(await entry.ask(`${a}crash`)).toBe(502);
    expect([...near.requests, ...far.requests]).toHaveLength(1);
  });

  test('a directive that closes the connection is not taken for a power cut', async () => {
    records.set('route-haproxy.a.test', 'http-request reject if { path /closed }');
    await entry.loaded();
    await expect(entry.ask(`${a}closed`)).rejects.toThrow(/hang up|ECONNRESET/);
  });

  test('a client that is turned away loses its connection', async () => {
    records.set('route-haproxy.a.test', 'http-request deny deny_status 503');
    await entry.loaded();
    const request = entry.request(a, { headers: { connection: 'keep-alive' } }).end();
    const [response] = (await once(request, 'response')) as IncomingMessage[];
    expect([response?.resume().statusCode, response?.headers.connection]).toEqual([503, 'close']);
  });

  test('a lost machine that still answers finishes its requests', async () => {
    const { answer, response } = await openAtFar();
    records.addresses.put('far', null);
    const before = entry.probes;
    await entry.until(() => entry.probes > before + 10);
    response.end('late');
    expect(await answer).toBe('late');
  });

  test.each<[string, () => unknown]>([
    ['with RouteReuse=no', () => records.configure('a.test', { isNeverRepeated: true })],
    ['during an upgrade', () => (records.isUpgraded = false)],
  ])('no GET is repeated %s', async (_, change) => {
    change();
    records.route('b.test');
    await entry.loaded();
    const { answer } = await openAtFar();
    cutPower();
    expect([String(await answer), near.requests]).toEqual([unanswered, []]);
  });

  test('a GET that keepalive would have ended is repeated without musterd [nightly]', async () => {
    const { answer, response } = await openAtFar();
    const began = Date.now();
    await entry.until(() => Date.now() - began >= 19_000);
    response.socket?.resetAndDestroy();
    expect(await answer).toBe('near');
  });

  test('a proxy without etcd is ready as long as it reaches an instance', async () => {
    const afterProbes = async (): Promise<string | number> => {
      const before = entry.probes;
      await entry.until(() => {
        entry.skippedMs += 5000;
        return entry.probes > before + 8;
      });
      return entry.ask(ready);
    };
    entry.silentPorts.add(far.port).add(near.port);
    expect(await afterProbes()).not.toBe(503);
    records.hasEtcd = false;
    await entry.answers(ready, 503);
    expect(await entry.ask(a)).toMatch(/near|far/);
    await entry.restartKeeper();
    expect(await afterProbes()).toBe(503);
    entry.silentPorts.delete(near.port);
    expect(await afterProbes()).not.toBe(503);
  });
});
