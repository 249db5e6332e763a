import { Agent, request } from 'node:http';
import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { createPeers } from '@muster/control/common/peers';
import type { UnitInspector } from '@muster/core/interfaces/inspector';
import { createExplainer } from '../../../scheduler/src/explain/explainer.ts';
import { createApiRoutes } from '../operations.ts';
import { ApiFixture, here } from '../testing/fixture.ts';

const there = 'b'.repeat(32);
const timeoutMs = 5_000;

let fixture: ApiFixture;
let agent: Agent;
/** How many journals are being read now. */
let open = 0;

const inspector: UnitInspector = {
  status: async (unit) => `● ${unit}\n`,
  use: async () => [],
  journal: async function* (_unit, { follow }, signal) {
    open += 1;
    try {
      yield follow ? new Uint8Array() : Buffer.from('a line\n');
      if (!follow || signal.aborted) return;
      await new Promise((resolve) => signal.addEventListener('abort', resolve));
    } finally {
      open -= 1;
    }
  },
};

beforeAll(async () => {
  const metrics = { contentType: 'text/plain', render: async () => 'a_total 1\n' };
  fixture = await ApiFixture.open({ inspector, metrics });
  const self = { machineId: there, hostname: 'other', version: '0.1.0' };
  const apiUrl = await fixture.serveTcp({ inspector, self });
  fixture.cluster.addMachine(there, '127.0.0.1', { apiUrl });
  await fixture.request('PUT', '/v1/units/a.service', {
    body: { file: '[Service]\nExecStart=/x\n', desiredState: 'launched' },
  });
  agent = new Agent({ keepAlive: true, maxSockets: 1 });
});
afterAll(async () => {
  agent.destroy();
  await fixture.close();
});

const numbers = new WeakMap<Socket, number>();
let connections = 0;

function numberOf(socket: Socket): number {
  const number = numbers.get(socket) ?? (connections += 1);
  numbers.set(socket, number);
  return number;
}

/** Sends a request on the agent's only connection. Rejects when the response does not end. */
function send(method: string, path: string): Promise<{ status: number; connection: number }> {
  return new Promise((resolve, reject) => {
    const onAnswer = (answer: IncomingMessage): void => {
      const { statusCode: status = 0 } = answer;
      const connection = numberOf(answer.socket);
      answer.resume().on('end', () => resolve({ status, connection }));
    };
    const sent = request({ socketPath: fixture.socketPath, method, path, agent }, onAnswer);
    sent.setTimeout(timeoutMs, () => sent.destroy(new Error(`${method} ${path} hangs`)));
    sent.on('error', reject).end();
  });
}

/** Returns the path of every route that supports GET. */
function readableRoutes(): string[] {
  const names: Readonly<Record<string, string>> = { name: 'a.service', id: here };
  const routes = createApiRoutes({
    peers: createPeers(null),
    units: fixture.cluster.units,
    inspector,
    explainer: createExplainer(),
    self: { machineId: here, hostname: 'box', version: '0.1.0' },
    clock: { now: () => 0, monotonic: () => 0, sleep: async () => undefined },
    metrics: { contentType: 'text/plain', render: async () => '' },
  });
  return routes
    .filter(({ methods }) => methods['GET'] !== undefined)
    .map(({ path }) => path.replaceAll(/\{(\w+)\}/g, (_, name: string) => names[name] ?? ''));
}

test('a response to HEAD ends after its headers on every route, and the connection can be used again', async () => {
  const paths = readableRoutes();
  expect(paths).toContain('/v1/units/a.service/journal');
  for (const path of paths) {
    for (const query of ['', '?follow=true', `?follow=true&machine=${here}`]) {
      // Only streams read these parameters. Other routes ignore them.
      const { connection } = await send('HEAD', `${path}${query}`);
      const next = await send('GET', '/v1/version');
      expect({ path, query, ...next }).toEqual({ path, query, status: 200, connection });
    }
  }
});

test('a journal on another machine is no longer read after the response to HEAD', async () => {
  const path = `/v1/units/a.service/journal?follow=true&machine=${there}`;
  const { status, connection } = await send('HEAD', path);
  expect(status).toBe(200);
  expect(await send('GET', '/v1/version')).toEqual({ status: 200, connection });
  const deadline = performance.now() + timeoutMs;
  while (open > 0 && performance.now() < deadline) await send('GET', '/v1/version');
  expect(open).toBe(0);
});
