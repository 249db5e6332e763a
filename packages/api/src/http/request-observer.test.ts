import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { request } from 'node:http';
import type { IncomingMessage } from 'node:http';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { PlacedCluster } from '../../../registry/src/testing/placed-cluster.ts';
import { createExplainer } from '../../../scheduler/src/explain/explainer.ts';
import { createApiServer } from '../server.ts';
import type { ApiServer } from '../server.ts';

const machineId = 'a'.repeat(32);
let dir: string;
let server: ApiServer;
let lines: string[];
/** Called for each line that is added to `lines`. */
let onLine = (): void => undefined;
const cluster = new PlacedCluster();

beforeAll(async () => {
  dir = mkdtempSync(path.join(tmpdir(), 'muster-observe-'));
  cluster.addMachine(machineId, null);
  const record = (line: string): void => {
    lines.push(line);
    onLine();
  };
  server = createApiServer({
    units: cluster.units,
    explainer: createExplainer(),
    inspector: {
      status: async () => 'fine\n',
      use: async () => [],
      journal: async function* (_unit, _query, signal) {
        yield Buffer.from('line\n');
        if (!signal.aborted) await once(signal, 'abort');
      },
    },
    self: { machineId, hostname: 'box', version: '1' },
    clock: { now: () => 0, monotonic: () => 0, sleep: async () => {} },
    log: { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} },
    metrics: { contentType: 'text/plain; version=0.0.4', render: async () => 'a_total 1\n' },
    observer: {
      request: ({ method, route }) => {
        record(`${method} ${route}`);
        return (status) => record(`${method} ${route}: ${status}`);
      },
    },
  });
  await server.listen([`unix:${path.join(dir, 'sock')}`]);
});
beforeEach(() => {
  lines = [];
  onLine = () => undefined;
});
afterAll(async () => {
  await server.close();
  await cluster.close();
  rmSync(dir, { recursive: true });
});

async function send(method: string, url: string): Promise<IncomingMessage> {
  const sent = request({ socketPath: path.join(dir, 'sock'), method, path: url, agent: false });
  const answer = once(sent.end(), 'response');
  const [response]: IncomingMessage[] = await answer;
  if (response === undefined) throw new Error('no answer');
  return response;
}

async function untilRecorded(line: string): Promise<void> {
  while (!lines.includes(line)) {
    await new Promise<void>((resolve) => {
      onLine = resolve;
    });
  }
}

test.each([
  ['GET', '/v1/units?afterRevision=0', 'GET /v1/units', 200],
  ['GET', '/v1/units/web%401.service', 'GET /v1/units/{name}', 404],
  ['GET', '/v1/units/%zz', 'GET /v1/units/{name}', 400],
  ['GET', '/v1/local/units/a.service/status', 'GET /v1/local/units/{name}/status', 200],
  ['PUT', '/v1/wait', 'PUT /v1/wait', 405],
  ['GET', '/v1/units/', 'GET none', 404],
  ['GET', '/somewhere/else', 'GET none', 404],
  ['GET', '/metrics', 'GET /metrics', 200],
  ['GET', '/fleet/v1/units', 'GET /fleet/v1/units', 200],
  ['GET', '/v1-alpha/units/web%401.service', 'GET /fleet/v1/units/{name}', 404],
  ['GET', '/v1-alpha/state', 'GET /fleet/v1/state', 200],
  ['GET', '/fleet/v1/nothing', 'GET none', 404],
  ['GET', '/', 'GET /fleet/v1', 405],
  ['DELETE', '/metrics', 'DELETE /metrics', 405],
])('%s %s is counted as %s, %d', async (method, url, counted, status) => {
  const answer = await send(method, url);
  answer.resume();
  expect(answer.statusCode).toBe(status);
  await untilRecorded(`${counted}: ${status}`);
  expect(lines).toEqual([counted, `${counted}: ${status}`]);
});

test('a stream is over when the client disconnects', async () => {
  const route = 'GET /v1/local/units/{name}/journal';
  const answer = await send('GET', '/v1/local/units/a.service/journal?follow=true');
  await once(answer, 'data');
  expect(lines).toEqual([route]);
  answer.on('error', () => undefined).destroy();
  await untilRecorded(`${route}: 200`);
});

test('a client that disconnects early gets no response', async () => {
  const socketPath = path.join(dir, 'sock');
  const headers = { 'content-type': 'application/json' };
  const sent = request({ socketPath, method: 'POST', path: '/v1/units', headers, agent: false });
  sent.on('error', () => undefined).write('{');
  await untilRecorded('POST /v1/units');
  sent.destroy();
  await untilRecorded('POST /v1/units: null');
});

test('the metrics are sent with their content type', async () => {
  const answer = await send('GET', '/metrics');
  expect(answer.headers['content-type']).toBe('text/plain; version=0.0.4');
  let text = '';
  for await (const piece of answer) text += String(piece);
  expect(text).toBe('a_total 1\n');
});
