import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { Agent, request as httpRequest } from 'node:http';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { connect, createServer } from 'node:net';
import type { Server } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { connect as tlsConnect, TLSSocket } from 'node:tls';
import { echoOverTcp, fullProbeBytes } from '@muster/client/path-mtu';
import type { TlsMaterial } from '@muster/control/common/peers';
import { freePort } from '../../../registry/src/testing/free-port.ts';
import { makeTls } from '../testing/make-tls.ts';
import { ListenerSet } from './listener-set.ts';
import type { ListenOptions } from './listener-set.ts';

/** More bytes than the kernel's socket buffer holds. */
const large = 20_000_000;
const logged: string[] = [];
const record = (_fields: object, message: string): void => void logged.push(message);
const log = { debug: record, info: record, warn: record, error: record };

let dir: string;
let first: TlsMaterial;
let second: TlsMaterial;
let set: ListenerSet;
/** Responses to `/stream`, which never end by themselves. */
let streams: ServerResponse[];
/** Responses to `/slow`, which have not begun. */
let slow: ServerResponse[];
const others: Server[] = [];

beforeAll(() => {
  dir = mkdtempSync(path.join(tmpdir(), 'muster-listeners-'));
  first = makeTls(dir, 'first');
  // A certificate of another CA. The server accepts clients only with a certificate of its own CA.
  second = makeTls(dir, 'second');
});
afterAll(() => rmSync(dir, { recursive: true }));

beforeEach(() => {
  streams = [];
  slow = [];
  logged.length = 0;
  set = new ListenerSet({
    log,
    handle: (req, res) => {
      if (req.url === '/large') return void res.end('x'.repeat(large));
      if (req.url === '/slow') return void slow.push(res);
      if (req.url !== '/stream') return void res.end('answer');
      streams.push(res);
      res.write('begin');
    },
  });
});
afterEach(async () => {
  await set.close();
  await Promise.all(others.splice(0).map((server) => new Promise((done) => server.close(done))));
});

const unix = (name: string): string => `unix:${path.join(dir, name)}`;

const listen = (addresses: readonly string[], options: Partial<ListenOptions> = {}) =>
  set.set(addresses, {
    tls: null,
    insecure: false,
    socketMode: 0o600,
    socketGroup: 'no-such-group',
    inherited: [],
    ...options,
  });

/** Sends a request to an address that `set` has returned. */
function get(bound: string, url = '/', tls: TlsMaterial | null = null): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const port = Number(bound.slice(bound.lastIndexOf(':') + 1));
    const where = bound.startsWith('unix:')
      ? { socketPath: bound.slice('unix:'.length) }
      : { host: '127.0.0.1', port };
    const options = { ...where, path: url, agent: false };
    const request = tls === null ? httpRequest(options) : httpsRequest({ ...options, ...tls });
    request.on('response', resolve).on('error', reject).end();
  });
}

async function textOf(answer: IncomingMessage): Promise<string> {
  let text = '';
  for await (const piece of answer) text += String(piece);
  return text;
}

const getText = async (...args: Parameters<typeof get>): Promise<string> =>
  textOf(await get(...args));

/**
 * Opens a stream. `goesOn` sends another chunk on it, and resolves to `ended` if the stream is cut.
 */
async function stream(...[bound, tls]: [string, (TlsMaterial | null)?]) {
  const answer = await get(bound, '/stream', tls ?? null);
  answer.on('error', () => undefined);
  const end = new Promise<string>((resolve) => answer.once('close', () => resolve('ended')));
  await once(answer, 'data');
  const own = streams.at(-1);
  return {
    goesOn: async (): Promise<string> => {
      const piece = once(answer, 'data').then(([data]) => String(data));
      own?.write('on');
      return Promise.race([piece, end]);
    },
    end,
    tls: answer.socket,
  };
}

/** Starts a server of another process on the port. */
async function occupy(port: number): Promise<void> {
  const server = createServer((socket) => socket.end()).listen(port, '127.0.0.1');
  others.push(server);
  await once(server, 'listening');
}

describe('a change of listeners', () => {
  test('opens new listeners, closes removed ones with their connections, and keeps the others', async () => {
    expect(await listen([unix('kept'), unix('gone')])).toEqual([unix('kept'), unix('gone')]);
    const kept = await stream(unix('kept'));
    const gone = await stream(unix('gone'));
    const bound = await listen([unix('new'), unix('kept')]);
    expect(bound).toEqual([unix('new'), unix('kept')]);
    expect(await gone.end).toBe('ended');
    expect(await kept.goesOn()).toBe('on');
    expect(existsSync(path.join(dir, 'gone'))).toBe(false);
    expect(await getText(unix('new'))).toBe('answer');
    expect(await getText(unix('kept'))).toBe('answer');
  });

  test('is made completely or not at all', async () => {
    const port = await freePort();
    await occupy(port);
    await listen([unix('kept'), unix('gone')]);
    const streamOfGone = await stream(unix('gone'));
    const change = listen([unix('kept'), unix('new'), `tcp:127.0.0.1:${port}`], { insecure: true });
    await expect(change).rejects.toThrow(
      `cannot listen on tcp:127.0.0.1:${port}: listen EADDRINUSE`,
    );
    expect(existsSync(path.join(dir, 'new'))).toBe(false);
    expect(await streamOfGone.goesOn()).toBe('on');
    expect(await getText(unix('kept'))).toBe('answer');
    expect(await getText(unix('gone'))).toBe('answer');
  });

  test('opens an address only once, and keeps a port that was chosen for port 0', async () => {
    const [bound, ...more] = await listen(['tcp:127.0.0.1:0', 'tcp:127.0.0.1:0'], {
      insecure: true,
    });
    expect(more).toEqual([]);
    expect(await listen(['tcp:127.0.0.1:0', unix('b')], { insecure: true })).toEqual([
      bound,
      unix('b'),
    ]);
  });

  test('can replace an address by another one on the same port, and ends its connections', async () => {
    const port = await freePort();
    await listen([`tcp:0.0.0.0:${port}`], { insecure: true });
    const before = await stream(`tcp:127.0.0.1:${port}`);
    const bound = await listen([`tcp:127.0.0.1:${port}`], { insecure: true });
    expect(bound).toEqual([`tcp:127.0.0.1:${port}`]);
    expect(await before.end).toBe('ended');
    expect(await getText(`tcp:127.0.0.1:${port}`)).toBe('answer');
  });

  test('reopens a listener that was in the way when the change fails', async () => {
    const port = await freePort();
    await listen([`tcp:0.0.0.0:${port}`], { insecure: true });
    const before = await stream(`tcp:127.0.0.1:${port}`);
    const taken = await freePort();
    await occupy(taken);
    const change = listen([`tcp:127.0.0.1:${port}`, `tcp:127.0.0.1:${taken}`], { insecure: true });
    await expect(change).rejects.toThrow('EADDRINUSE');
    expect(await before.goesOn()).toBe('on');
    expect(await getText(`tcp:127.0.0.1:${port}`)).toBe('answer');
    expect(logged).toEqual([]);
  });

  test('reopens a listener that was in the way of two when the change fails', async () => {
    const port = await freePort();
    await listen([`tcp:0.0.0.0:${port}`], { insecure: true });
    const taken = await freePort();
    await occupy(taken);
    const hosts = [`127.0.0.1:${port}`, `127.0.0.2:${port}`, `127.0.0.1:${taken}`];
    await expect(
      listen(
        hosts.map((host) => `tcp:${host}`),
        { insecure: true },
      ),
    ).rejects.toThrow('EADDRINUSE');
    expect(logged).toEqual([]);
    expect(await getText(`tcp:0.0.0.0:${port}`)).toBe('answer');
  });

  test('creates a unix socket again when its file was deleted', async () => {
    await listen([unix('a'), unix('b')]);
    rmSync(path.join(dir, 'a'));
    expect(await listen([unix('a'), unix('b')])).toEqual([unix('a'), unix('b')]);
    expect(await getText(unix('a'))).toBe('answer');
  });

  test('does not touch a unix socket of another process at the same path', async () => {
    await listen([unix('a')]);
    rmSync(path.join(dir, 'a'));
    const theirs = createServer((socket) => {
      // The check for a stale socket disconnects at once, which can cause an error here.
      socket.on('error', () => undefined).end('theirs');
    }).listen(path.join(dir, 'a'));
    others.push(theirs);
    await once(theirs, 'listening');
    await expect(listen([unix('a'), unix('b')])).rejects.toThrow('another process listens there');
    expect(existsSync(path.join(dir, 'b'))).toBe(false);
    await listen([unix('b')]);
    await set.close();
    const caller = connect(path.join(dir, 'a'));
    expect(String((await once(caller, 'data'))[0])).toBe('theirs');
  });

  test('waits for the previous change', async () => {
    const changes = [listen([unix('a')]), listen([unix('b')]), listen([unix('b'), unix('c')])];
    await Promise.all(changes);
    expect(['a', 'b', 'c'].filter((name) => existsSync(path.join(dir, name)))).toEqual(['b', 'c']);
  });

  test('leaves nothing open when the set is closed meanwhile', async () => {
    const change = listen([unix('a')]);
    await Promise.resolve();
    await set.close();
    expect(await change).toEqual([unix('a')]);
    expect(existsSync(path.join(dir, 'a'))).toBe(false);
    await expect(listen([unix('a')])).rejects.toThrow('the API is closed');
  });
});

test.each(['HTTP', 'HTTPS'])('a port for %s echoes packet probes, up to a limit', async (kind) => {
  const tls = kind === 'HTTPS' ? first : null;
  const [bound = ''] = await listen(['tcp:127.0.0.1:0'], { tls, insecure: true });
  const echo = echoOverTcp('127.0.0.1', Number(bound.split(':').at(-1)));
  const { signal } = new AbortController();
  const sizes = [576, fullProbeBytes, 2 * fullProbeBytes];
  expect(await Promise.all(sizes.map((each) => echo(each, signal)))).toEqual([true, true, false]);
  expect(await textOf(await get(bound, '/', tls))).toBe('answer');
});

describe('closing', () => {
  test('answers current requests, cuts streams, and ends idle connections', async () => {
    await listen([unix('a')]);
    const agent = new Agent({ keepAlive: true });
    const used = await new Promise<IncomingMessage>((resolve) => {
      httpRequest({ socketPath: path.join(dir, 'a'), agent }, resolve).end();
    });
    const idle = once(used.socket, 'close');
    expect(await textOf(used)).toBe('answer');
    const open = await stream(unix('a'));
    const answer = get(unix('a'), '/slow');
    // This later request was answered, so the server has also received the one before it.
    expect(await getText(unix('a'))).toBe('answer');
    expect(slow).toHaveLength(1);
    const closed = set.close();
    await idle;
    expect(await open.end).toBe('ended');
    slow[0]?.end('late');
    expect((await answer).headers.connection).toBe('close');
    expect(await textOf(await answer)).toBe('late');
    await closed;
    agent.destroy();
  });

  test('answers a late request on an open connection, but accepts no new connections', async () => {
    await listen([unix('a')]);
    const caller = connect(path.join(dir, 'a'));
    expect(await getText(unix('a'))).toBe('answer');
    const closed = set.close();
    caller.write('GET / HTTP/1.1\r\nHost: a\r\n\r\n');
    let text = '';
    for await (const piece of caller) text += String(piece);
    expect(text).toMatch(/^HTTP\/1\.1 200 OK\r\nConnection: close\r\n[^]*answer/);
    await closed;
    await expect(get(unix('a'))).rejects.toThrow('ENOENT');
  });

  test('answers a late first request on an open TLS connection', async () => {
    const [bound = ''] = await listen(['tcp:127.0.0.1:0'], { tls: first });
    const port = Number(bound.slice(bound.lastIndexOf(':') + 1));
    const caller = tlsConnect({ host: '127.0.0.1', port, ...first });
    // The server sends a session when it has completed the handshake.
    await once(caller, 'session');
    const closed = set.close();
    await expect(once(connect(port, '127.0.0.1'), 'close')).rejects.toThrow(/ECONN/);
    caller.write('GET / HTTP/1.1\r\nHost: a\r\n\r\n');
    let text = '';
    for await (const piece of caller) text += String(piece);
    expect(text).toMatch(/^HTTP\/1\.1 200 OK\r\nConnection: close\r\n[^]*answer/);
    await closed;
  });

  test('sends a complete response to its end', async () => {
    await listen([unix('a')]);
    const answer = await get(unix('a'), '/large');
    const closed = set.close();
    expect(await textOf(answer)).toHaveLength(large);
    await closed;
  });

  test('ends a connection without a request', async () => {
    await listen([unix('a')]);
    const caller = connect(path.join(dir, 'a'));
    const ended = once(caller, 'close');
    expect(await getText(unix('a'))).toBe('answer');
    await set.close();
    await ended;
  });
});

describe('certificates', () => {
  const peerOf = (socket: unknown): string | undefined =>
    socket instanceof TLSSocket ? String(socket.getPeerCertificate().subject.CN) : undefined;

  test('new certificates apply to new connections, and open ones stay', async () => {
    const [bound = ''] = await listen(['tcp:127.0.0.1:0'], { tls: first });
    const open = await stream(bound, first);
    expect(peerOf(open.tls)).toBe('first');
    await listen(['tcp:127.0.0.1:0'], { tls: second });
    expect(await open.goesOn()).toBe('on');
    expect(peerOf((await stream(bound, second)).tls)).toBe('second');
    await expect(get(bound, '/', first)).rejects.toThrow(/certificate/);
    await expect(get(bound, '/', { ...first, ca: second.ca })).rejects.toThrow(
      /alert|ECONNRESET|hang up/,
    );
  });

  test.each(['TLSv1.2', 'TLSv1.3'] as const)(
    'a resumed %s session also needs a certificate of the new CA',
    async (maxVersion) => {
      const [bound = ''] = await listen(['tcp:127.0.0.1:0'], { tls: first });
      const resumed = async (session?: Buffer): Promise<[boolean, Buffer | undefined]> => {
        const port = Number(bound.slice(bound.lastIndexOf(':') + 1));
        const trusting = { ...first, rejectUnauthorized: false, maxVersion };
        const socket = tlsConnect({ host: '127.0.0.1', port, ...trusting, session });
        let latest: Buffer | undefined;
        socket.on('session', (each) => (latest = each));
        socket.write('GET / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n');
        let text = '';
        socket.on('data', (piece) => (text += String(piece))).on('error', () => undefined);
        await new Promise((resolve) => socket.once('close', resolve));
        return [text.includes('answer'), latest];
      };
      const [isLetIn, session] = await resumed();
      expect([isLetIn, session === undefined]).toEqual([true, false]);
      expect((await resumed(session))[0]).toBe(true);
      await listen(['tcp:127.0.0.1:0'], { tls: second });
      expect((await resumed(session))[0]).toBe(false);
    },
  );

  test('a certificate and a key that do not match are refused, and nothing changes', async () => {
    const [bound = ''] = await listen(['tcp:127.0.0.1:0'], { tls: first });
    const change = listen([unix('new')], { tls: { ...first, key: second.key } });
    await expect(change).rejects.toThrow(/^the certificates cannot be used: .*key values mismatch/);
    expect(await getText(bound, '/', first)).toBe('answer');
  });

  test('TCP changes between HTTP and HTTPS on the same port, and unix sockets stay', async () => {
    const [bound = '', local = ''] = await listen(['tcp:127.0.0.1:0', unix('local')], {
      insecure: true,
    });
    const [plain, onSocket] = [await stream(bound), await stream(local)];
    expect(await listen(['tcp:127.0.0.1:0', unix('local')], { tls: first })).toEqual([
      bound,
      local,
    ]);
    expect(await plain.end).toBe('ended');
    expect(await onSocket.goesOn()).toBe('on');
    await expect(get(bound)).rejects.toThrow(/ECONNRESET|hang up/);
    const secure = await stream(bound, first);
    await listen(['tcp:127.0.0.1:0', unix('local')], { insecure: true });
    expect(await secure.end).toBe('ended');
    expect(await getText(bound)).toBe('answer');
    expect(await onSocket.goesOn()).toBe('on');
  });

  test('without certificates a TCP listener is refused, even one that had some', async () => {
    const [bound = ''] = await listen(['tcp:127.0.0.1:0'], { tls: first });
    const open = await stream(bound, first);
    await expect(listen(['tcp:127.0.0.1:0'])).rejects.toThrow(
      'tcp:127.0.0.1:0 needs tls (ca, cert and key), or insecure: true to let everybody in who reaches it',
    );
    expect(await open.goesOn()).toBe('on');
  });
});

test.each<[string, string, () => Partial<ListenOptions>]>([
  ['a unix socket', 'unix', () => ({})],
  ['TCP', 'tcp', () => ({ insecure: true })],
  ['TLS', 'tcp', () => ({ tls: first })],
])('an incomplete request on %s is timed out', async (_, type, options) => {
  const timeouts = { headersTimeout: 50, requestTimeout: 60, connectionsCheckingInterval: 10 };
  const own = new ListenerSet({ log, handle: (_req, res) => res.end(), timeouts: timeouts });
  const address = type === 'unix' ? unix('slow') : 'tcp:127.0.0.1:0';
  const all = { tls: null, insecure: false, socketMode: 0o600, socketGroup: '', inherited: [] };
  const [bound = ''] = await own.set([address], { ...all, ...options() });
  const { tls } = { ...all, ...options() };
  const port = Number(bound.slice(bound.lastIndexOf(':') + 1));
  const to = type === 'unix' ? { path: bound.slice('unix:'.length) } : { host: '127.0.0.1', port };
  const socket = tls === null ? connect(to) : tlsConnect({ ...to, ...tls });
  socket.on('error', () => undefined);
  socket.write('GET / HTTP/1.1\r\nHost: x\r\n');
  const [answer] = await once(socket, 'data');
  expect(String(answer)).toMatch(/^HTTP\/1.1 408 Request Timeout\r\n/);
  socket.destroy();
  await own.close();
});
