import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { inspect } from 'node:util';
import { createApiClient } from '@muster/client/client';
import type { ExecResult } from '@muster/core/interfaces/exec';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { createExplainer } from '@muster/scheduler/explain/explainer';
import { requestAt } from '../../api/src/testing/fixture.ts';
import { openFakeRegistry } from '../../registry/src/fake-registry.ts';
import { remove } from '../../registry/src/store/store.ts';
import { idOf, MadeUpCluster } from '../../api/src/testing/made-up-cluster.ts';
import { createAlerts } from './create-alerts.ts';
import { createMetrics } from '../../telemetry/src/metrics.ts';

jest.setTimeout(60_000);

const startStep = 'Start dub-01, or repair its network. That loses nothing.';
const secret = 'PLANTED';

/** It repeats the URL in its answers, as many servers do on their error pages. */
async function openReceiver() {
  const got: Record<'method' | 'url' | 'type' | 'user' | 'body', string | undefined>[] = [];
  const answer = { status: 200 };
  const server = createServer((req, res) => {
    const { method, url, headers } = req;
    text(req).then(
      (body) => {
        got.push({ method, url, type: headers['content-type'], user: headers.authorization, body });
        res.writeHead(answer.status, { location: `${url}/moved` }).end(url);
      },
      () => res.destroy(),
    );
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `http://me:${secret}@127.0.0.1:${(server.address() as AddressInfo).port}/${secret}`;
  return { got, answer, server, url };
}

/** Runs the API and a leader's notifications on a made-up cluster. */
async function openCluster() {
  const made = await MadeUpCluster.open(3, 0);
  const { store, units } = made.api.cluster;
  const [clock, stop] = [new VirtualClock(), new AbortController()];
  const logged: unknown[] = [];
  const say = (...line: unknown[]): void => void logged.push(line);
  const log = { debug: say, info: say, warn: say, error: say };
  const metrics = createMetrics(clock);
  const runUnit = jest.fn(async (): Promise<ExecResult> => ({
    type: 'unknown',
    reason: 'it is lost',
  }));
  const servers = { isManaged: false, last: null, recent: async () => null };
  // The leader's view belongs to another registry than that of the API.
  const registry = openFakeRegistry(store, { machineId: 'leader', clock });
  const explainer = createExplainer(registry.trackChanges());
  const parts = { units, explainer, servers, metrics, runUnit, clock, log };
  const notify = createAlerts({ ...parts, access: null });
  const socket = `${made.api.socketPath}.2`;
  await made.api.serve(socket, { testNotify: notify.test, metrics: metrics.page, log, audit: say });
  const removeKey = (key: string) =>
    store.connect('test').txn({ success: [remove(`/muster/${key}`)] });
  await removeKey('leader');
  const leadership = await registry.campaign({ machine: idOf(0), apiUrl: null }).lead(stop.signal);
  if (leadership === null) throw new Error('there is another leader');
  const view = await registry.units.cluster();
  const placesAll = jest.fn(() => false);
  const leading = notify.whileLeading({ view, leadership, placesAll }, stop.signal);
  const until = async (isDone: () => unknown): Promise<void> => {
    while (!stop.signal.aborted && !isDone()) await clock.advance(5000);
  };
  const close = async (): Promise<void> => {
    stop.abort();
    await Promise.all([leading, registry.close(), made.api.close()]);
  };
  const client = createApiClient({ endpoint: `unix:${socket}` });
  return { made, store, view, logged, runUnit, placesAll, socket, client, removeKey, until, close };
}

let hook: Awaited<ReturnType<typeof openReceiver>>;
let c: Awaited<ReturnType<typeof openCluster>>;
beforeEach(async () => {
  [hook, c] = await Promise.all([openReceiver(), openCluster()]);
});
afterEach(async () => {
  await c.close();
  hook.server.close();
});

test('a dead machine is reported by its name, even if no unit waits for it', async () => {
  await c.client.setNotify({ webhook: hook.url });
  await c.made.cutPower(1);
  await c.until(() => hook.got[0]);
  c.made.setMachine(1);
  await c.until(() => hook.got[1]);
  const user = `Basic ${btoa(`me:${secret}`)}`;
  expect(hook.got[0]).toMatchObject({ method: 'POST', type: 'application/json', user });
  const change = { key: `machine/${idOf(1)}`, code: 'machine-absent' };
  expect(hook.got.map(({ body = '' }) => JSON.parse(body))).toMatchObject([
    {
      text: `Began: dub-01 is down\n  ${startStep}`,
      open: 1,
      changes: [{ ...change, state: 'began' }],
    },
    { text: 'Ended: dub-01 is down', open: 0, changes: [{ ...change, state: 'ended' }] },
  ]);
});

test('to forget a machine ends its problem, until it comes back and dies again', async () => {
  await c.client.setNotify({ webhook: hook.url, format: 'text' });
  await c.made.cutPower(1);
  await c.until(() => hook.got[0]);
  // The scheduler removes the record of the loss at once, so that no look sees it.
  c.view.onChange(() => {
    if (c.view.snapshot().losses.size > 0) void c.removeKey(`loss/${idOf(1)}`);
  });
  expect(await c.client.forgetMachine(idOf(1))).toMatchObject({ result: 'forgotten' });
  await c.until(() => hook.got[1]);
  c.made.setMachine(1);
  await c.made.cutPower(1);
  await c.until(() => hook.got[2]);
  const began = `Began: dub-01 is down\n  ${startStep}\n`;
  expect(hook.got.map(({ body }) => body)).toEqual([began, 'Ended: dub-01 is down\n', began]);
});

test('a machine that the leader has never seen present is reported after its failover', async () => {
  c.made.addUnit('db.service', 7);
  await c.until(() => c.view.snapshot().assignments.has('db.service'));
  for (const key of ['unit', 'placement', `assignment/${idOf(7)}`])
    await c.removeKey(`${key}/db.service`);
  await c.made.cutPower(1);
  await c.client.setNotify({ webhook: hook.url, format: 'text' });
  await c.until(() => hook.got[0]);
  expect(hook.got[0]?.body).toContain(`Began: ${idOf(7)} is down`);
});

test('the metric looks for units without a machine only if the scheduler has left some', async () => {
  const file = '[Service]\nExecStart=/bin/app\n[X-Fleet]\nMachineMetadata=no=where\n';
  await c.client.writeUnits([{ name: 'a.service', file, desiredState: 'launched' }]);
  await c.until(() => c.view.snapshot().units.has('a.service'));
  const page = async () =>
    inspect(await requestAt(c.socket, 'GET', '/metrics'), { maxStringLength: null });
  expect(await page()).toContain('muster_causes{code="unit-pending"} 1');
  c.placesAll.mockReturnValue(true);
  expect(await page()).toContain('muster_causes{code="unit-pending"} 0');
});

test('reads of metrics, status and the web UI evaluate no settled unit again', async () => {
  const settled = Array.from({ length: 30 }, (_, i) => `web@${i}.service`);
  for (const [i, name] of settled.entries()) c.made.addUnit(name, i % 3);
  const file = '[Service]\nExecStart=/bin/app\n[X-Fleet]\nMachineMetadata=no=where\n';
  const refused = (name: string) => [{ name, file, desiredState: 'launched' as const }];
  await c.client.writeUnits(refused('shop.service'));
  const body = { units: refused('shop.service'), adopt: true };
  await c.made.api.request('POST', '/v1/projects/shop/revisions', { body });
  const amend = (key: string, fields: object) =>
    c.store.put(key, JSON.stringify({ ...JSON.parse(c.store.value(key) ?? ''), ...fields }));
  amend('/muster/unit/shop.service', { project: { name: 'shop', revision: 1 } });
  amend('/muster/project/shop', { written: 1 });
  const views = [c.view, await c.made.api.cluster.units.cluster()];
  // The scheduler asks for the pin of each unit that it evaluates or plans.
  const evaluated: string[] = [];
  for (const view of views) {
    const has = (name: string): boolean => evaluated.push(name) < 0;
    Object.assign(view.snapshot().pins, { has });
  }
  const paths = ['causes', 'states', 'projects', 'cluster', 'units/shop.service/explanation'];
  const readAfterNew = async (unit: string): Promise<string> => {
    await c.client.writeUnits(refused(unit));
    for (const view of views) await view.atLeast(c.store.revision, 30_000);
    let text = '';
    for (const path of ['/metrics', ...paths.map((each) => `/v1/${each}`)]) {
      const answer = await requestAt(c.socket, 'GET', path);
      expect([path, answer.status]).toEqual([path, 200]);
      text += answer.text;
    }
    return text;
  };
  await readAfterNew('a.service');
  expect(evaluated.splice(0)).toEqual(expect.arrayContaining(settled));
  const text = await readAfterNew('b.service');
  expect(text).toContain('"unit":"b.service","machine":null,"code":"refused"');
  expect(text).toContain('"state":"stuck"');
  expect(evaluated).toContain('b.service');
  expect(evaluated.filter((name) => settled.includes(name))).toEqual([]);
});

test('the hold after a restore is reported, and has no heartbeat', async () => {
  await c.made.api.cluster.restore();
  await c.client.setNotify({ webhook: hook.url, heartbeat: hook.url });
  await c.made.cutPower(1);
  await c.until(() => hook.got[0]);
  expect(hook.got.filter(({ method }) => method === 'GET')).toEqual([]);
  expect(JSON.parse(hook.got[0]?.body ?? '').changes).toMatchObject([{ code: 'restore-held' }]);
});

test('the text has no host name that a chat would take for markup', async () => {
  c.made.setMachine(1, { hostname: '<!channel>' });
  c.made.addUnit('db.service', 1);
  c.made.fail('db.service', 1);
  await c.client.setNotify({ webhook: hook.url, format: 'text' });
  await c.until(() => hook.got[0]);
  expect(hook.got[0]?.body).toBe(
    `Began: db.service has failed on ${idOf(1)}, so the service is down
  Read its log: musterctl journal --machine ${idOf(1).slice(0, 8)} db.service
  Correct the cause that its log shows.\n`,
  );
});

test('a URL is in no answer, event, log, metric or key below /muster/', async () => {
  const { url } = hook;
  hook.answer.status = 302;
  const seen: unknown[] = [await c.client.setNotify({ webhook: url, heartbeat: url })];
  await c.made.cutPower(1);
  await c.until(() => c.view.snapshot().notified?.failure);
  seen.push(await c.client.testNotify());
  expect(new Set(hook.got.map((call) => `${call.method} ${call.url}`))).toEqual(
    new Set([`GET /${secret}`, `POST /${secret}`]),
  );
  // The receiver does not speak TLS, so this fails with an error of Node.
  await c.client.setNotify({ heartbeat: url.replace('http', 'https') });
  seen.push(await c.client.testNotify());
  const headers = { 'content-type': 'application/json' };
  for (const body of [secret, { [url]: 1 }, { unit: url }, { webhook: secret }, { format: url }]) {
    const answer = await requestAt(c.socket, 'PATCH', '/v1/notify', { body, headers });
    expect(answer.status).toBe(400);
    seen.push(answer);
  }
  for (const path of [
    '/v1/notify',
    '/v1/causes',
    '/v1/credentials',
    '/v1/credentials/.notify',
    '/metrics',
  ])
    seen.push(await requestAt(c.socket, 'GET', path));
  const all = inspect([seen, c.logged], {
    depth: null,
    maxStringLength: null,
    maxArrayLength: null,
  });
  expect(all).toContain('muster_causes{code="notify-failing"} 1');
  expect(all).toContain('status 302');
  expect(all).toContain('the call of the heartbeat has failed');
  expect(all).not.toContain(secret);
  // Events are made of the history of the keys below the prefix.
  const holding = (json: unknown): string[] => {
    const keys = new Set<string>();
    JSON.stringify(json, (_, part) => {
      if (String(part?.value).includes(secret)) keys.add(part.key);
      return part;
    });
    return [...keys];
  };
  expect(holding(c.store.backup().history)).toEqual(['/muster.credentials/.notify']);
  expect(await c.client.removeNotify()).toMatchObject({ settings: null, unsent: 0, open: [] });
  expect(holding(c.store.backup().keys)).toEqual([]);
});

test('a unit replaces the webhook, and the other settings stay', async () => {
  const unit = 'alert.service';
  await expect(c.client.setNotify({ unit })).rejects.toThrow('load it first');
  c.made.addUnit(unit, 1);
  await c.client.setNotify({ webhook: hook.url, heartbeat: hook.url, format: 'text' });
  expect((await c.client.setNotify({ unit })).settings).toMatchObject({ unit, hasWebhook: false });
  expect((await c.client.testNotify()).calls).toEqual([
    { target: 'unit', failure: 'alert.service: it is lost' },
    { target: 'heartbeat', failure: null },
  ]);
  expect(c.runUnit.mock.calls).toMatchObject([[{ unit, input: expect.stringMatching(/^Test: /) }]]);
});

test('settings that would have no effect are refused', async () => {
  await expect(c.client.testNotify()).rejects.toThrow('notifications are off');
  await expect(c.client.setNotify({ afterMs: 0 })).rejects.toThrow('nobody would be told');
  const webhook = hook.url.replace(secret, '100%');
  await expect(c.client.setNotify({ webhook })).rejects.toThrow('%25');
});

test('a webhook that fails its test does not replace the stored one', async () => {
  await c.client.setNotify({ webhook: `${hook.url}/good`, testFirst: true });
  hook.answer.status = 404;
  await expect(c.client.setNotify({ webhook: `${hook.url}/bad`, testFirst: true })).rejects.toThrow(
    '404',
  );
  await c.client.testNotify();
  expect(hook.got.map(({ url }) => url?.split('/').at(-1))).toEqual(['good', 'bad', 'good']);
});
