import { once } from 'node:events';
import { Agent } from 'node:https';
import { connect, createSecureContext } from 'node:tls';
import { createKey } from '@muster/trust/keys';
import type { ClientTls } from '../../client/src/endpoint.ts';
import { encodeLeader } from '../../registry/src/records/codec.ts';
import { publicKeyOf } from '../../trust/src/keys.ts';
import { readAuthorities } from '../../trust/src/tokens.ts';
import { signCertificate } from '../../trust/src/x509.ts';
import { apiOperations } from './operations.ts';
import { requestAt } from './testing/fixture.ts';
import { firstId, statusAt, TrustedCluster } from './testing/trusted-cluster.ts';
import type { Served } from './testing/trusted-cluster.ts';

const fleetPaths = ['discovery', 'machines', 'state', 'state/{name}', 'units', 'units/{name}'];
const fleet = (paths: string[]): string[] =>
  paths.flatMap((path) => [`/fleet/v1/${path}`, `/v1-alpha/${path}`]);
// Even a machine gets a value only for a unit of its own, see credentials.test.ts.
const forNobody = 'GET /v1/credentials/{credential}';
const forMachines = 'POST /v1/firewall/admit';
const requests = [
  ...Object.entries(apiOperations).flatMap(([path, methods]) =>
    Object.keys(methods).map((method) => `${method} ${path}`),
  ),
  ...['/metrics', ...fleet(fleetPaths)].flatMap((path) =>
    ['GET', 'PUT', 'PATCH', 'DELETE'].map((method) => `${method} ${path}`),
  ),
].sort();

// These lists repeat the declarations on purpose: opening a route takes two changes.
const forAdmins = requests.filter((line) => line !== forNobody && line !== forMachines);
const forAnybody = ['POST /v1/join'];
const forAllRoles = [...forAnybody, 'POST /v1/renew', 'GET /v1/version', 'GET /v1/openapi.json'];
const forWorkers = [
  ...forAllRoles,
  forMachines,
  'POST /v1/join/role',
  'GET /v1/routes/ca',
  'GET /v1/trees',
  'GET /v1/trees/{digest}',
  'GET /v1/trees/{digest}/manifest',
  'POST /v1/trees/{digest}/missing',
  'POST /v1/trees/{digest}/read',
];
const forServers = [
  ...forWorkers,
  'PUT /v1/trees/{digest}',
  'PUT /v1/local/store',
  'POST /v1/local/builds',
  'POST /v1/local/builds/cancel',
  'POST /v1/local/connections',
  'POST /v1/local/disk/free',
  'POST /v1/local/images',
  'POST /v1/local/runs',
  'DELETE /v1/local/runs',
  'DELETE /v1/local/previews/{project}',
  'DELETE /v1/local/units/{name}/data-copy',
  ...requests.filter((line) => line.startsWith('GET /v1/local/')),
];
const forReaders = [
  ...forAllRoles,
  'GET /metrics',
  'GET /v1/brake',
  'GET /v1/causes',
  'GET /v1/notify',
  'GET /v1/backup-storage',
  'GET /v1/limits',
  'GET /v1/servers',
  'GET /v1/servers/maintenance',
  'GET /v1/failed-changes',
  'GET /v1/cluster',
  'GET /v1/credentials',
  'GET /v1/credentials/{credential}/restarts',
  'GET /v1/encryption',
  'GET /v1/firewall',
  'GET /v1/homes',
  'GET /v1/left-data',
  'GET /v1/names',
  'GET /v1/routes',
  'GET /v1/routes/ca',
  'GET /v1/traffic',
  'GET /v1/targets',
  'GET /v1/data-backups',
  'GET /v1/data-copies',
  'GET /v1/timers',
  'GET /v1/events',
  'GET /v1/machine-names',
  'GET /v1/machines',
  'GET /v1/machines/{id}/drain',
  'GET /v1/machines/{id}/reboot',
  'GET /v1/machines/{id}/use',
  'GET /v1/machines/{id}/use-history',
  'GET /v1/machines/{id}/details',
  'GET /v1/projects/{project}/use-history',
  'GET /v1/moves',
  'GET /v1/projects',
  'GET /v1/projects/{project}',
  'GET /v1/projects/{project}/attempt',
  'GET /v1/projects/{project}/revisions',
  'GET /v1/rebalance',
  'GET /v1/rebalance/plan',
  'GET /v1/restore',
  'GET /v1/states',
  'GET /v1/units',
  'GET /v1/units/{name}/explanation',
  'GET /v1/updates',
  'GET /v1/use',
  'POST /v1/projects/{project}/redacted-plan',
  'POST /v1/wait',
  ...fleet(fleetPaths.slice(0, 4)).map((path) => `GET ${path}`),
];
// These find their project in the body or in the caller, which deployers.test.ts tries.
const forDeployers = [
  ...forReaders.filter((line) => !line.endsWith('/use-history')),
  'GET /v1/trees',
  'POST /v1/journal',
  'POST /v1/projects/{project}/plan',
  'POST /v1/projects/{project}/revisions',
  'POST /v1/trees/{digest}/missing',
  'POST /v1/units',
  'POST /v1/units/destroy',
  'PUT /v1/trees/{digest}',
];

const workerId = 'b'.repeat(32);
let cluster: TrustedCluster;
let worker: Served;

beforeEach(async () => {
  cluster = await TrustedCluster.open();
  worker = await cluster.serve(workerId, 'worker', await cluster.enrol('worker', workerId));
});
afterEach(() => cluster.close());

function fillIn(line: string): { method: string; path: string } {
  const [method = '', pattern = ''] = line.split(' ');
  return {
    method,
    path: pattern.replace('{name}', 'a.service').replace(/\{\w+\}/, 'c'.repeat(32)),
  };
}

/** Sends every request, and returns those that are not forbidden. @param way - a socket, or TLS */
async function allowed(way: string | ClientTls, { url } = cluster.first): Promise<string[]> {
  const tls = typeof way === 'string' ? {} : { secureContext: createSecureContext(way) };
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  const found: string[] = [];
  for (const line of requests) {
    const { method, path } = fillIn(line);
    const status =
      typeof way === 'string'
        ? (await requestAt(way, method, path, { cutStreams: true })).status
        : await statusAt(`${url}${path}`, { method, agent, ...tls });
    if (status !== 403) found.push(line);
  }
  agent.destroy();
  return found;
}

/** Signs a certificate that no token would give. */
async function signedBy(authority: 'api' | 'etcd', role: string): Promise<ClientTls> {
  const authorities = await readAuthorities(cluster.registry.access);
  const key = createKey();
  const cert = await signCertificate(authorities[authority], {
    commonName: 'odd',
    role,
    generation: 1,
    publicKey: publicKeyOf(key),
    dnsNames: [],
    addresses: [],
    from: Date.now() - 60_000,
    until: Date.now() + 3600_000,
  });
  return { ca: authorities.api.cert, cert, key };
}

async function deployer(): Promise<ClientTls> {
  await cluster.confine('shop');
  return cluster.enrol('deployer', 'ci');
}

test.each<[string, () => Promise<string | ClientTls>, string[]]>([
  ['an admin', () => cluster.enrol('admin', 'kim'), forAdmins],
  ['a reader', () => cluster.enrol('reader', 'board'), forReaders],
  ['a deployer of another project', deployer, forDeployers],
  ['a server', async () => cluster.first.tls, forServers],
  ['a worker', async () => worker.tls, forWorkers],
  ['no certificate', async () => ({ ca: worker.tls.ca }), forAnybody],
  ['a certificate without a role', () => signedBy('api', 'sales'), forAnybody],
  ['an admin of another CA', () => signedBy('etcd', 'admin'), forAnybody],
  ['the socket', async () => cluster.first.socket, forAdmins],
  ['the socket for readers', async () => cluster.first.readSocket, forReaders],
])('every route with %s', async (_, way, expected) => {
  expect(await allowed(await way())).toEqual(expected.toSorted());
});

test('a worker changes nothing for anybody, and says where to go', async () => {
  const reads = forReaders.filter((line) => !/join|renew/.test(line)).sort();
  expect(await allowed(worker.socket)).toEqual(reads);
  const kim = await cluster.enrol('admin', 'kim');
  const others = (await allowed(kim, worker)).filter((line) => !line.startsWith('GET'));
  expect(others).toEqual([
    'DELETE /v1/local/previews/{project}',
    'DELETE /v1/local/runs',
    'DELETE /v1/local/units/{name}/data-copy',
    'POST /v1/journal',
    'POST /v1/local/connections',
    'POST /v1/local/disk/free',
    'POST /v1/local/images',
    'POST /v1/local/runs',
    'POST /v1/machines/{id}/metadata-plan',
    'POST /v1/plan',
    'POST /v1/projects/{project}/plan',
    'POST /v1/projects/{project}/redacted-plan',
    'POST /v1/trees/{digest}/missing',
    'POST /v1/trees/{digest}/read',
    'POST /v1/wait',
  ]);
  await expect(cluster.client(kim, worker).destroyUnits(['a.service'])).rejects.toThrow(
    'run it on a server, or use "musterctl login"',
  );
});

test('a worker gets the CA for routes from the leader', async () => {
  const ask = () => requestAt(worker.socket, 'GET', '/v1/routes/ca');
  const { store } = cluster.placed;
  expect(await ask()).toMatchObject({ status: 502, text: expect.stringContaining('on a server') });
  const leader = { machine: firstId, apiUrl: cluster.first.url, at: 0 };
  store.put('/muster/leader', encodeLeader(leader, 'nonce'));
  await requestAt(worker.socket, 'GET', `/v1/routes?afterRevision=${store.revision}`);
  expect((await ask()).status).toBe(404);
  store.put('/muster.ca/routes', JSON.stringify({ cert: 'CERT', key: 'KEY' }));
  expect(JSON.parse((await ask()).text)).toEqual({ certificate: 'CERT' });
});

test('a reader writes nothing, and sees no text of a unit file', async () => {
  cluster.placed.behaviour = () => 'runs';
  const file = '[Service]\nEnvironment=PASSWORD=swordfish\nExecStart=/bin/true\n';
  await cluster.root.writeUnits([{ name: 'a.service', file, desiredState: 'launched' }]);
  const board = await cluster.enrol('reader', 'board');
  const store = cluster.placed.store.connect('this test');
  const before = await store.txn({ success: [] });
  await allowed(board);
  expect((await store.txn({ success: [] })).revision).toBe(before.revision);
  for (const { method, path } of forReaders.map(fillIn)) {
    const query = path === '/v1/events' ? '?follow=false' : '';
    const { text } = await requestAt(cluster.first.readSocket, method, `${path}${query}`);
    expect(`${path}: ${text}`).not.toContain('swordfish');
  }
});

test('a resumed TLS session has the rights that its certificate has now', async () => {
  const ask = async (tls: ClientTls, session?: Buffer) => {
    const port = Number(new URL(cluster.first.url).port);
    const socket = connect({ host: '127.0.0.1', port, ...tls, session });
    let next = session;
    socket.on('session', (ticket: Buffer) => (next = ticket));
    socket.write('GET /v1/tokens HTTP/1.1\r\nHost: m1\r\n\r\n');
    const [data] = await once(socket, 'data');
    const seen = `${String(data).slice(9, 12)} ${socket.isSessionReused() ? 'resumed' : 'new'}`;
    socket.destroy();
    return { seen, next };
  };
  const bare = { ca: worker.tls.ca };
  for (const tls of [bare, await signedBy('etcd', 'admin'), worker.tls]) {
    expect((await ask(bare, (await ask(tls)).next)).seen).toBe('403 resumed');
  }
  const again = await ask(bare, (await ask(await cluster.enrol('admin', 'kim'))).next);
  expect(again.seen).toBe('200 resumed');
  await cluster.root.revokeCertificates('kim');
  expect((await ask(bare, again.next)).seen).toBe('403 resumed');
});

test('a server asks only the machine that it means', async () => {
  const status = (id: string): Promise<string> => cluster.root.status('a.service', id);
  expect(await status(workerId)).toBe(`on ${workerId}`);
  const other = 'c'.repeat(32);
  cluster.placed.addMachine(other, '127.0.0.1', { apiUrl: worker.url });
  await expect(status(other)).rejects.toThrow(`Host: ${other}.muster.internal. is not in the cert`);
  cluster.placed.addMachine(other, '127.0.0.1', { apiUrl: worker.url.replace('https', 'http') });
  await expect(status(other)).rejects.toThrow('has no TLS');
  const kim = cluster.client(await cluster.enrol('admin', 'kim'), worker);
  await expect(kim.status('a.service', firstId)).rejects.toThrow('this machine is a worker');
  await cluster.root.revokeCertificates(workerId);
  await expect(status(workerId)).rejects.toThrow('its certificate is revoked');
});

test('changes, certificates and refusals are audited, and reads are not', async () => {
  cluster.audit.length = 0;
  const kim = cluster.client(await cluster.enrol('admin', 'kim'));
  await kim.units();
  await kim.writeUnits([{ name: 'web.service', file: '[Service]\nExecStart=/bin/true\n' }]);
  await statusAt(`${cluster.first.url}/v1/units`, worker.tls);
  const from = '127.0.0.1';
  const token = expect.stringMatching(/^\w{12}$/);
  expect(cluster.audit).toEqual([
    expect.objectContaining({ by: 'root', claimed: true, from: 'socket', token, status: 201 }),
    expect.objectContaining({ role: null, token, issued: { name: 'kim', role: 'admin' } }),
    {
      by: 'kim',
      role: 'admin',
      from,
      request: 'POST /v1/units',
      units: ['web.service'],
      status: 200,
    },
    { by: workerId, role: 'worker', from, request: 'GET /v1/units', status: 403 },
  ]);
});
