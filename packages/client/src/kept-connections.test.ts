import { once } from 'node:events';
import { createServer } from 'node:http';
import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { gzipSync } from 'node:zlib';
import { makeManifest } from '@muster/core/files/manifest';
import { buildSelection } from '@muster/core/files/selection';
import { createApiClient } from './client.ts';
import type { ApiClient } from './client.ts';

type Handler = (req: IncomingMessage, res: ServerResponse, isReused: boolean) => void;

const servers: Server[] = [];
let sockets: Socket[];
let requests: string[];
let handle: Handler;
let client: ApiClient;

const answer: Handler = (_, res) => void res.end('{}');
const read = () => client.version();
const write = () => client.destroyUnits(['a.service']);

async function listen(): Promise<string> {
  const used = new WeakSet<Socket>();
  const server = createServer((req, res) => {
    requests.push(`${req.method} ${req.url}`);
    const isReused = used.has(req.socket);
    used.add(req.socket);
    handle(req, res, isReused);
  });
  servers.push(server.on('connection', (socket) => sockets.push(socket)));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `http://127.0.0.1:${Object(server.address()).port}`;
}

beforeEach(async () => {
  [sockets, requests, handle] = [[], [], answer];
  client = createApiClient({ endpoint: await listen(), keepsConnections: true });
});
afterEach(() => {
  jest.restoreAllMocks();
  for (const server of servers.splice(0)) server.close().closeAllConnections();
});

test('reads and writes share one connection, and many at once share four', async () => {
  for (const step of [read, write, read]) await step();
  expect(sockets).toHaveLength(1);
  await Promise.all(Array.from({ length: 30 }, read));
  expect(sockets).toHaveLength(4);
});

test('streams and long polls do not starve other requests', async () => {
  handle = (req, res) => (req.url === '/v1/version' ? res.end('{}') : undefined);
  const stop = new AbortController();
  const waiting = Array.from({ length: 5 }, () => [
    client.rolloutAfter('shop', 1, stop.signal),
    client.events({}, stop.signal).next(),
  ]).flat();
  expect(await read()).toEqual({});
  stop.abort();
  await Promise.allSettled(waiting);
});

test('if a kept connection is reset, a read or a plan is repeated, and a write is not', async () => {
  handle = (req, res, isReused) => (isReused ? req.socket.resetAndDestroy() : res.end('{}'));
  await read();
  await read();
  await client.planProject('shop', {});
  await expect(write()).rejects.toThrow('the connection was cut');
  expect(requests.filter((each) => each.includes('destroy'))).toHaveLength(1);
});

test('a server that has answered is not suspected of wanting TLS', async () => {
  handle = (req) => req.socket.resetAndDestroy();
  await expect(write()).rejects.toThrow('does it want https');

  handle = (req, res, isReused) => (isReused ? req.socket.resetAndDestroy() : res.end('{}'));
  await read();
  await expect(write()).rejects.toThrow(/the connection was cut$/);

  handle = (req, res) => res.write('{', () => req.socket.end());
  await expect(write()).rejects.toThrow(/the connection was cut$/);
});

test('a write does not use a connection that the server has ended with its response', async () => {
  handle = (_, res) => res.setHeader('Connection', 'close').end('{}');
  for (let i = 0; i < 5; i += 1) await write();
  expect(sockets).toHaveLength(5);
});

test('a reset of an idle connection harms nothing', async () => {
  await read();
  await Promise.all(sockets.map((socket) => once(socket.resetAndDestroy(), 'close')));
  expect(await read()).toEqual({});
});

test.each([
  ['a write', 3000, 2, write],
  ['a read', 3000, 1, read],
  ['a read', 3_600_000, 2, read],
])('%s after a pause of %i ms leaves %i connections used', async (_, ms, count, step) => {
  await read();
  // oxlint-disable-next-line jest/no-restricted-jest-methods -- the code reads the time of the process
  jest.spyOn(Date, 'now').mockReturnValue(Date.now() + ms);
  await step();
  expect(sockets).toHaveLength(count);
});

test('a read fails over if the server of its kept connection has gone silent', async () => {
  const endpoint = `${await listen()},${await listen()}`;
  client = createApiClient({ endpoint, keepsConnections: true });
  await read();
  handle = (_, res, isReused) => (isReused ? void servers[1]?.close() : res.end('{}'));
  expect(await read()).toEqual({});
  expect(sockets.map(({ localPort }) => localPort).at(-1)).toBe(Number(endpoint.split(':').at(-1)));
});

test('a timeout is not repeated', async () => {
  client = createApiClient({ endpoint: await listen(), keepsConnections: true, timeoutMs: 300 });
  await read();
  handle = () => undefined;
  await expect(read()).rejects.toThrow('cannot reach musterd');
  expect(requests).toHaveLength(2);
});

test('a compressed answer is unpacked', async () => {
  handle = ({ headers }, res) =>
    res
      .setHeader('Content-Encoding', 'gzip')
      .end(gzipSync(JSON.stringify({ version: headers['accept-encoding'] })));
  expect(await read()).toEqual({ version: 'gzip' });
});

test.each([
  [10, undefined],
  [1_000_000, '100-continue'],
])('an upload of %i bytes has the expectation %s', async (size, expected) => {
  handle = (req, res) => req.resume().on('end', () => res.end(JSON.stringify(req.headers)));
  const file = { type: 'file', path: '', sha256: '0'.repeat(64), isExecutable: false } as const;
  const manifest = makeManifest([{ ...file, size }]);
  const chunks = (async function* () {
    yield Buffer.alloc(size);
  })();
  const selection = buildSelection(manifest, () => true);
  expect(Object(await client.putBundle(manifest, { selection, chunks })).expect).toBe(expected);
});
