import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import type { ExecResult } from '@muster/core/interfaces/exec';
import type { AlertEvent, NotifySettings, OngoingAlert } from '@muster/core/model/notify';
import type { ServerSurvey } from '@muster/core/recovery/servers';
import { seenServer, silentMember } from '../../core/src/testing/servers.ts';
import { MajorityAlerts } from './majority-alerts.ts';

const ignore = (): void => undefined;
const { signal } = new AbortController();

let receiver: Server;
let state = '';
let status = 200;
let got: { cluster: string; text: string; changes: AlertEvent[] }[] = [];
let elapsedMs = 0;
/** The servers of five that run. */
let running: number[] = [];
/** The servers that run the previous release. */
let older: number[] = [];
let settings: NotifySettings | null = null;
let inEtcd: { restore: string | null; open: OngoingAlert[] };
let reads = 0;
const runUnit = jest.fn<Promise<ExecResult>, [{ input: string }]>();

beforeEach(async () => {
  state = mkdtempSync(join(tmpdir(), 'muster-majority-'));
  [status, got, elapsedMs, running] = [200, [], 0, [1, 2, 3, 4, 5]];
  older = [];
  inEtcd = { restore: null, open: [] };
  const targets = { hasWebhook: true, unit: null, hasHeartbeat: false };
  settings = { ...targets, format: 'json', afterMs: 60_000, origin: { by: 'kim' }, modRevision: 1 };
  receiver = createServer((request, response) => {
    void json(request).then((body) => {
      if (status === 200) got.push(body as (typeof got)[number]);
      response.writeHead(status).end();
    });
  });
  await once(receiver.listen(0, '127.0.0.1'), 'listening');
});
afterEach(() => {
  receiver.close();
  rmSync(state, { recursive: true });
});

const hasLeader = (): boolean => running.length >= 3;
const texts = (): string[] => got.map(({ text }) => withoutSteps(text));
const withoutSteps = (text: string): string => text.replaceAll(/\n {2}.*/g, '');
const title = (n: number): string => `etcd has no majority, as seen from m${n}`;

let stored = { text: '', revision: 0 };

function etcdRevision(): number {
  const text = JSON.stringify([settings, inEtcd]);
  if (text !== stored.text) stored = { text, revision: stored.revision + 1 };
  return stored.revision;
}

function survey(): ServerSurvey {
  const servers = [1, 2, 3, 4, 5].map((n) => {
    if (!running.includes(n)) return seenServer(n, silentMember, { health: null });
    const seen = seenServer(n, { hasLeader: hasLeader() });
    if (!older.includes(n)) return seen;
    return { ...seen, health: seen.health && { ...seen.health, version: '0.7.0' } };
  });
  return { servers };
}

/** Starts the musterd of a server, whose passes the test then runs. */
async function start(n: number, directory = state, wasCutOff = false): Promise<MajorityAlerts> {
  const webhook = `http://127.0.0.1:${(receiver.address() as AddressInfo).port}/`;
  const fromEtcd = async <T>(value: T): Promise<T> => {
    reads += 1;
    if (!hasLeader()) throw new Error('no leader');
    return value;
  };
  const alerts = new MajorityAlerts({
    machine: String(n).repeat(32),
    state: directory,
    etcdRevision,
    wasCutOffByUpdate: async () => wasCutOff,
    registry: {
      read: () => fromEtcd(settings && { settings, urls: { webhook, heartbeat: null } }),
      readOpen: () => fromEtcd(inEtcd),
    },
    clusterName: () => fromEtcd('shop'),
    runUnit,
    survey: async () => survey(),
    clock: { now: () => elapsedMs, monotonic: () => elapsedMs, sleep: async () => {} },
    log: { debug: ignore, info: ignore, warn: ignore, error: ignore },
  });
  await alerts.run(AbortSignal.abort());
  await alerts.pass(signal);
  return alerts;
}

async function pass(seconds: number, ...servers: MajorityAlerts[]): Promise<void> {
  for (const end = elapsedMs + seconds * 1000; elapsedMs < end; elapsedMs += 5000) {
    for (const server of servers) await server.pass(signal);
  }
}

test('one of two surviving servers tells that the majority is lost, and that it is back', async () => {
  const servers = [await start(4, mkdtempSync(join(state, 'm4'))), await start(2)];
  running = [2, 4, 5];
  await pass(300, ...servers);
  running = [2, 4];
  await pass(60, ...servers);
  expect(got).toEqual([]);
  await pass(600, ...servers);
  expect(got).toMatchObject([
    {
      cluster: 'shop',
      text: expect.stringMatching(`^Began: ${title(2)}\n  [^]*musterctl recover`),
      changes: [
        { code: 'no-majority', why: expect.stringMatching(/2 answer.*musterctl recover/s) },
      ],
    },
  ]);
  running = [1, 2, 4];
  await pass(600, ...servers);
  expect(texts()).toEqual([`Began: ${title(2)}`, `Ended: ${title(2)}`]);
});

test('the second server tells if the first one is lost before it has done so', async () => {
  const server = await start(4);
  running = [2, 4];
  await pass(100, server);
  running = [4];
  await pass(5, server);
  expect(texts()).toEqual([`Began: ${title(4)}`]);
});

test('an election is not reported, even with --after 0', async () => {
  settings = settings && { ...settings, afterMs: 0 };
  const server = await start(1);
  for (const each of [[1], [1, 2, 3], [1], [1, 2, 3]]) {
    running = each;
    await pass(15, server);
  }
  expect(got).toEqual([]);
});

test('a server that boots without a majority tells of it once, and of its end after a restart', async () => {
  await start(1);
  expect(statSync(join(state, 'alerts.json')).mode & 0o777).toBe(0o600);
  running = [1];
  await pass(100, await start(1));
  await pass(100, await start(1));
  running = [1, 2, 3];
  await pass(100, await start(1));
  expect(texts()).toEqual([`Began: ${title(1)}`, `Ended: ${title(1)}`]);
});

test('what could not be delivered is sent later, in order', async () => {
  const server = await start(1);
  [status, running] = [500, [1]];
  await pass(100, server);
  running = [1, 2, 3];
  await pass(100, server);
  status = 200;
  await pass(100, server);
  expect(texts()).toEqual([`Began: ${title(1)}\nEnded: ${title(1)}`]);
});

test('a unit that cannot be run without etcd gets both messages afterwards', async () => {
  settings = settings && { ...settings, hasWebhook: false, unit: 'mail.service', format: 'text' };
  const inputs: string[] = [];
  runUnit.mockImplementation(async ({ input }) => {
    if (!hasLeader()) return { type: 'not-started', reason: 'no etcd' };
    inputs.push(input);
    return { type: 'exited', exit: { code: 'exited', status: 0 } } as ExecResult;
  });
  const server = await start(1);
  running = [1];
  await pass(100, server);
  running = [1, 2, 3];
  await pass(100, server);
  expect(withoutSteps(inputs.join(''))).toBe(`Began: ${title(1)}\nEnded: ${title(1)}\n`);
});

test('notify off removes the URL from the disk, and nothing is sent', async () => {
  const server = await start(1);
  settings = null;
  await pass(5, server);
  expect(readFileSync(join(state, 'alerts.json'), 'utf8')).not.toContain('http');
  running = [1];
  await pass(100, server);
  expect(got).toEqual([]);
});

test.each(['', '[]', '{"target":{},"open":[],"unsent":[]}'])(
  'the damaged file %j is replaced',
  async (text) => {
    writeFileSync(join(state, 'alerts.json'), text);
    await start(1);
    running = [1];
    await pass(100, await start(1));
    expect(texts()).toEqual([`Began: ${title(1)}`]);
  },
);

test('a server leaves the alert to one with a lower id that runs another release', async () => {
  const server = await start(4);
  [running, older] = [[2, 4], [2]];
  await pass(100, server);
  expect(texts()).toEqual([]);
});

test("the leader's alerts that a recovery has dropped are ended once, and no others", async () => {
  const all = ['a', 'b', 'c'].map((key) => ({ key, code: 'x', title: key }));
  inEtcd = { restore: null, open: all };
  const server = await start(2);
  inEtcd = { restore: null, open: all.slice(1) };
  await pass(10, server);
  expect(got).toEqual([]);
  inEtcd = { restore: 'r1', open: all.slice(2) };
  await pass(60, await start(2));
  await pass(60, await start(2));
  expect(got).toMatchObject([{ text: 'Ended: b', changes: [{ id: 'r1.b', key: 'b' }] }]);
});

test('the settings are read again only after a write to etcd', async () => {
  const server = await start(1);
  reads = 0;
  await pass(60, server);
  expect(reads).toBe(0);
  settings = null;
  await pass(60, server);
  expect(reads).toBe(1);
});

test('a server that an update had cut off does not report a lost majority after its undo', async () => {
  const server = await start(2);
  [running, status] = [[2], 500];
  await pass(100, server);
  [running, status] = [[1, 2, 3], 200];
  await pass(100, await start(2, state, true));
  expect(got).toEqual([]);
});
