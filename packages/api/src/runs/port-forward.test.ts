import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import type { Server, Socket } from 'node:net';
import type { ApiClient } from '@muster/client/client';
import { forwardSocket } from '@muster/client/forward-socket';
import { TrustedCluster } from '../testing/trusted-cluster.ts';
import type { Served } from '../testing/trusted-cluster.ts';

const [machine, unit, host] = ['b'.repeat(32), 'db.service', '127.0.0.1'];
let cluster: TrustedCluster;
let worker: Served;
let kim: ApiClient;
let database: { server: Server; port: number };

async function listen(): Promise<typeof database> {
  const server = createServer({ allowHalfOpen: true }).listen(0, host);
  await once(server, 'listening');
  return { server, port: Object(server.address()).port };
}

beforeEach(async () => {
  cluster = await TrustedCluster.open();
  worker = await cluster.serve(machine, 'worker', await cluster.enrol('worker', machine));
  kim = cluster.client(await cluster.enrol('admin', 'kim'));
  database = await listen();
  const file = `[Service]\nExecStart=/bin/a\n[X-Fleet]\nPorts=${host}:${database.port}\n`;
  await kim.writeUnits([{ name: unit, file, desiredState: 'launched' }]);
  cluster.placed.report(await cluster.placed.assign(unit, machine), {
    activeState: 'active',
    subState: 'running',
  });
});
afterEach(async () => {
  database.server.close();
  await cluster.close();
});

/** Returns the two ends of a connection that passes a server and a worker. */
async function open(): Promise<{ near: Socket; far: Socket; done: Promise<string | null> }> {
  const [[far], channel] = await Promise.all([
    once(database.server, 'connection'),
    kim.connectPort(unit, {}),
  ]);
  const { server, port } = await listen();
  const near = connect({ host, port, allowHalfOpen: true });
  const [accepted] = await once(server, 'connection');
  server.close();
  accepted.on('error', () => undefined);
  return { near, far, done: forwardSocket(channel, accepted, 'stdin') };
}

async function readAll(socket: Socket): Promise<Buffer> {
  const pieces: Buffer[] = [];
  await once(
    socket.on('data', (piece: Buffer) => pieces.push(piece)),
    'end',
  );
  return Buffer.concat(pieces);
}

describe.each([
  ['near', 'far'],
  ['far', 'near'],
] as const)('the %s end', (first, second) => {
  test('gets a whole answer after it has ended its own direction', async () => {
    const [ends, data] = [await open(), randomBytes(6 * 1024 ** 2)];
    ends[first].end(data);
    ends[second].end(await readAll(ends[second]));
    expect((await readAll(ends[first])).equals(data)).toBe(true);
    expect(await ends.done).toBeNull();
  });

  test('passes a reset on', async () => {
    const ends = await open();
    ends[first].resetAndDestroy();
    await expect(readAll(ends[second])).rejects.toThrow('ECONNRESET');
    expect(await ends.done).toBeNull();
  });
});

test('a connection is audited, and is reset when its certificate is revoked', async () => {
  const { near, far, done } = await open();
  expect(cluster.audit).toContainEqual(
    expect.objectContaining({ by: 'kim', machine, port: database.port, status: 101 }),
  );
  const reads = Promise.allSettled([readAll(near), readAll(far)]);
  await cluster.root.revokeCertificates('kim');
  expect(await reads).toMatchObject([{ status: 'rejected' }, { status: 'rejected' }]);
  expect(await done).not.toBeNull();
});

test('both machines refuse a port that the unit does not declare', async () => {
  const { server, port } = await listen();
  await expect(kim.connectPort(unit, { port })).rejects.toThrow(`only ${database.port}`);
  const asServer = cluster.client(cluster.first.tls, worker);
  await expect(asServer.connectLocalPort({ unit, port })).rejects.toThrow('does not declare');
  server.close();
});

test('a unit that does not listen is named', async () => {
  database.server.close();
  await expect(kim.connectPort(unit, {})).rejects.toThrow(/db.service on .* accepts no connection/);
});
