import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import type { AddressInfo, Server, Socket } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { homeLink, SlowLink } from './slow-link.ts';

const host = '127.0.0.1';
let link: SlowLink;
let server: Server;

afterEach(() => {
  link.close();
  server.close();
});

/** @returns a function that connects to the server through the link */
async function serve(answer: (socket: Socket) => void, speed = homeLink): Promise<() => Socket> {
  server = createServer({ allowHalfOpen: true }, (socket) => answer(ignoreErrors(socket)));
  await once(server.listen(0, host), 'listening');
  link = new SlowLink(speed);
  const port = await link.forward({ host, port: (server.address() as AddressInfo).port });
  return () => ignoreErrors(connect({ host, port, noDelay: true }));
}

const ignoreErrors = (socket: Socket): Socket => socket.on('error', () => undefined);
const echo = (socket: Socket): void => void socket.pipe(socket);

async function ask(socket: Socket, times: number): Promise<void> {
  for (let turn = 0; turn < times; turn += 1) {
    socket.write('ping');
    await once(socket, 'data');
  }
}

test('the handshake and each request count as one round trip', async () => {
  const open = await serve(echo);
  const socket = open();
  await ask(socket, 3);
  expect(link.takeCounts()).toEqual({ bytesUp: 12, bytesDown: 12, connections: 1, roundTrips: 4 });

  await ask(socket, 1);
  expect(link.takeCounts()).toEqual({ bytesUp: 4, bytesDown: 4, connections: 0, roundTrips: 1 });
});

test('a chain goes on in the next connection', async () => {
  const open = await serve(echo);
  for (const times of [1, 2]) await ask(open(), times);
  expect(link.takeCounts()).toMatchObject({ connections: 2, roundTrips: 5 });
});

test('of parallel connections, only the longest chain counts', async () => {
  // With this delay, a busy computer accepts all connections before the first handshake ends.
  const open = await serve(echo, { ...homeLink, roundTripMs: 300 });
  await Promise.all([1, 2, 1, 1].map((times) => ask(open(), times)));
  expect(link.takeCounts()).toMatchObject({ bytesUp: 20, connections: 4, roundTrips: 3 });
});

test('a streamed response is one round trip, however long it takes', async () => {
  const accepted: Socket[] = [];
  const open = await serve((socket) => {
    accepted.push(socket);
    echo(socket);
  });
  const client = open();
  await ask(client, 1);
  for (let line = 0; line < 5; line += 1) {
    accepted[0]?.write('line');
    await once(client, 'data');
  }
  expect(link.takeCounts()).toMatchObject({ bytesDown: 24, roundTrips: 2 });
});

test('throttled connections get all data in order, also after they have ended their own', async () => {
  const answerAtEnd = (socket: Socket): void => {
    const pieces: Buffer[] = [];
    socket.on('data', (piece: Buffer) => pieces.push(piece));
    socket.on('end', () => socket.end(Buffer.concat(pieces)));
  };
  const open = await serve(answerAtEnd, { roundTripMs: 0, upBits: 8e6, downBits: Infinity });
  const data = Buffer.from(Array.from({ length: 200_000 }, (_, i) => i % 251));

  const answers = await Promise.all([1, 2].map(() => buffer(open().end(data))));
  expect(answers.map((answer) => answer.equals(data))).toEqual([true, true]);
  expect(link.takeCounts()).toMatchObject({ bytesUp: 400_000, bytesDown: 400_000 });
});

test('a connection that the server refuses is closed', async () => {
  const open = await serve(echo);
  server.close();
  await once(open().resume(), 'close');
  expect(link.takeCounts()).toMatchObject({ bytesDown: 0, roundTrips: 1 });
});
