import type { ApiClient } from '@muster/client/client';
import { maxCredentialBytes } from '@muster/core/model/credential';
import { recordVersion } from '@muster/core/model/releases';
import { unitFactsOf } from '@muster/core/unit-facts/unit-facts';
import { get, prefixRange } from '../../../registry/src/store/store.ts';
import { apiOperations } from '../operations.ts';
import { requestAt } from '../testing/fixture.ts';
import { proxyFile } from '../testing/routed-files.ts';
import { firstId, TrustedCluster } from '../testing/trusted-cluster.ts';
import type { Served } from '../testing/trusted-cluster.ts';

const workerId = 'b'.repeat(32);
const secret = Buffer.from('swordfish');
const leak = new RegExp(`swordf|${secret.toString('base64').slice(0, 8)}`);
const loading = (name: string): string => `[Service]\nExecStart=/bin/a\nLoadCredential=${name}\n`;
const forbidden = { status: 403 };
let cluster: TrustedCluster;
let worker: Served;
let asWorker: ApiClient;

beforeEach(async () => {
  cluster = await TrustedCluster.open();
  worker = await cluster.serve(workerId, 'worker', await cluster.enrol('worker', workerId));
  asWorker = cluster.client(worker.tls);
  for (const id of [firstId, workerId])
    cluster.placed.addMachine(id, '127.0.0.1', { recordVersion });
  await cluster.root.writeUnits(
    ['db@1.service', 'db@2.service'].map((name) => ({
      name,
      file: loading('key-%i'),
      desiredState: 'launched',
    })),
  );
  await cluster.placed.assign('db@1.service', workerId);
  await cluster.placed.assign('db@2.service', firstId);
});
afterEach(() => cluster.close());

test('a machine gets what its own units name, as long as it has them', async () => {
  expect(await asWorker.credentialValue('key-1')).toBeNull();
  const { revision } = await cluster.root.setCredential('key-1', secret);
  await cluster.root.setCredential('key-2', secret);
  expect(await asWorker.credentialValue('key-1')).toEqual({ revision, value: secret });
  await expect(asWorker.credentialValue('key-2')).rejects.toMatchObject(forbidden);
  await expect(asWorker.credentialValue('unknown')).rejects.toMatchObject(forbidden);
  await cluster.placed.withdraw('db@1.service', workerId);
  await expect(asWorker.credentialValue('key-1')).rejects.toMatchObject(forbidden);
});

test('the file that a machine has counts, until its turn for a new one', async () => {
  await cluster.root.setCredential('key-1', secret);
  await cluster.root.writeUnits([{ name: 'db@1.service', file: loading('next'), replace: true }]);
  expect(await asWorker.credentialValue('key-1')).not.toBeNull();
  await expect(asWorker.credentialValue('next')).rejects.toMatchObject(forbidden);
  await expect(cluster.root.removeCredential('key-1')).rejects.toThrow('named by db@1.service');
});

test('people, sockets and revoked machines get no value', async () => {
  await cluster.root.setCredential('key-1', secret);
  const headers = { 'Muster-User': workerId };
  for (const socket of [cluster.first.socket, cluster.first.readSocket, worker.socket]) {
    expect(await requestAt(socket, 'GET', '/v1/credentials/key-1', { headers })).toMatchObject(
      forbidden,
    );
  }
  const clients = [
    cluster.client(await cluster.enrol('admin', 'kim')),
    cluster.client(await cluster.enrol('reader', 'board')),
    cluster.client(worker.tls, worker),
    cluster.client(worker.tls, await cluster.serve('c'.repeat(32), null, cluster.first.tls)),
  ];
  for (const client of clients)
    await expect(client.credentialValue('key-1')).rejects.toMatchObject(forbidden);
  await cluster.root.revokeCertificates(workerId);
  await expect(asWorker.credentialValue('key-1')).rejects.toMatchObject(forbidden);
});

test('a value is in no answer, event, audit line or public key of etcd', async () => {
  await cluster.root.setCredential('key-1', secret);
  await asWorker.credentialValue('key-1');
  const texts: string[] = [];
  for (const route of Object.keys(apiOperations)) {
    const path = route
      .replace('{credential}', 'key-1')
      .replace('{name}', 'db@1.service')
      .replace(/\{\w+\}/, firstId);
    texts.push((await requestAt(cluster.first.socket, 'GET', `${path}?follow=false`)).text);
  }
  const { gets } = await cluster.placed.store
    .connect('test')
    .txn({ success: [get(prefixRange('/muster/'))] });
  const all = JSON.stringify([texts, cluster.audit, gets]);
  for (const part of [
    'has set the secret key-1',
    'PUT /v1/credentials/key-1',
    '/muster/credential/key-1',
  ])
    expect(all).toContain(part);
  expect(all).not.toMatch(leak);
});

test.each(['swordfish', '{"value":swordfish}', '{"swordfish":1}', '{"value":"swordfish!"}'])(
  'the body %s is refused, and not quoted',
  async (body) => {
    const headers = { 'content-type': 'application/json' };
    const { status, text } = await requestAt(cluster.first.socket, 'PUT', '/v1/credentials/a', {
      body,
      headers,
    });
    expect(status).toBe(400);
    expect(text).not.toMatch(leak);
  },
);

test('the largest value arrives whole, and writes nothing the second time', async () => {
  const value = Buffer.alloc(maxCredentialBytes, Uint8Array.of(0, 255, 10));
  const { revision } = await cluster.root.setCredential('key-1', value);
  expect((await asWorker.credentialValue('key-1'))?.value.equals(value)).toBe(true);
  expect(await cluster.root.setCredential('key-1', value)).toMatchObject({
    revision,
    result: 'unchanged',
  });
  await expect(cluster.root.setCredential('a', Buffer.alloc(value.length + 1))).rejects.toThrow(
    'systemd allows',
  );
  await expect(cluster.root.setCredential('../a', secret)).rejects.toThrow('cannot be the name');
});

test('a unit whose credentials are too large together gets a warning from set and start', async () => {
  const large = Buffer.alloc(600_000);
  const file = `${loading('a')}ImportCredential=b\n`;
  const excess = 'cannot start: its secrets (a, b) have 1200002 bytes';
  await cluster.root.writeUnits([{ name: 'big.service', file, desiredState: 'inactive' }]);
  expect(await cluster.root.setCredential('a', large)).not.toHaveProperty('warnings');
  expect((await cluster.root.setCredential('b', large)).warnings).toEqual([
    expect.stringContaining(`big.service ${excess}`),
  ]);
  const started = await cluster.root.writeUnits([
    { name: 'big.service', desiredState: 'launched' },
  ]);
  expect(JSON.stringify(started)).toContain(`it ${excess}`);
  expect(await cluster.root.setCredential('b', secret)).not.toHaveProperty('warnings');
});

test('a worker gets the credential of a Secret=, and one that is not set gets a warning', async () => {
  const file = '[Container]\nImage=r.test/a:1\nSecret=pw,type=env\n';
  const started = await cluster.root.writeUnits([
    { name: 'c.service', file, desiredState: 'launched' },
  ]);
  expect(JSON.stringify(started)).toContain(
    'pw is not set: musterctl secret set pw, unless podman',
  );
  await cluster.placed.assign('c.service', workerId);
  await cluster.root.setCredential('pw', secret);
  expect(await asWorker.credentialValue('pw')).toMatchObject({ value: secret });
});

test.each(['route-acme.shop.test', 'route-tls.shop', 'route-haproxy.global'])(
  'a machine gets %s while it has the proxy, and not for a unit that names it',
  async (name) => {
    const origin = { by: 'root' };
    const write = { name, value: secret, origin, restartsUnits: false, previous: null };
    await cluster.registry.units.credentials.set(write);
    await cluster.root.setCredential('key-2', secret);
    const start = async (unit: string, file: string): Promise<string> => {
      const answer = await cluster.root.writeUnits([
        { name: unit, file, desiredState: 'launched' },
      ]);
      await cluster.placed.assign(unit, workerId);
      return JSON.stringify(answer);
    };
    for (const [unit, file] of Object.entries({
      'load.service': loading(name),
      'import.service': `[Service]\nExecStart=/bin/a\nImportCredential=${name}\n`,
      'path.service': `[Service]\nExecStart=/bin/a /run/credstore/${name}\n`,
      'secret.service': `[Container]\nImage=r.test/a:1\nSecret=${name}\n`,
    })) {
      expect(await start(unit, file)).toContain(`muster gives ${name} only to the proxy`);
      // The agent of a server reads etcd itself, and installs all of these.
      expect(unitFactsOf(unit, file).credentials).toEqual([]);
    }
    await expect(asWorker.credentialValue(name)).rejects.toMatchObject(forbidden);
    await start('proxy.service', proxyFile);
    expect(await asWorker.credentialValue(name)).toMatchObject({ value: secret });
    await expect(asWorker.credentialValue('key-2')).rejects.toMatchObject(forbidden);
    await cluster.placed.withdraw('proxy.service', workerId);
    await expect(asWorker.credentialValue(name)).rejects.toMatchObject(forbidden);
  },
);

test('two values of the largest size are kept, until one is discarded or both are removed', async () => {
  const { root, placed } = cluster;
  const valueKeys = async (): Promise<number | undefined> => {
    const { gets } = await placed.store
      .connect('test')
      .txn({ success: [get(prefixRange('/muster.credentials/'))] });
    return gets[0]?.keys.length;
  };
  const fills = async (): Promise<number | undefined> =>
    (await placed.units.credentials.read('spare'))?.value[0];
  for (const fill of [1, 2, 3])
    await root.setCredential('spare', Buffer.alloc(maxCredentialBytes, fill));
  expect(await root.undoCredential('spare', false)).toMatchObject({ result: 'updated' });
  expect([await fills(), await valueKeys()]).toEqual([2, 2]);
  expect(await root.discardPreviousValue('spare')).toMatchObject({ result: 'removed' });
  expect([await fills(), await valueKeys()]).toEqual([2, 1]);
  await expect(root.undoCredential('spare', false)).rejects.toMatchObject({ code: 'not-found' });
  await root.setCredential('spare', secret);
  await root.removeCredential('spare');
  expect(await valueKeys()).toBe(0);
});

describe('a secret in EnvironmentFile=', () => {
  const file = '[Service]\nExecStart=/bin/a\nEnvironmentFile=/run/credstore/shop.env\n';
  const unit = { name: 'shop.service', file, desiredState: 'launched' } as const;
  const exported = Buffer.from('A=1\nexport KEY=swordfish\n');
  const finding = expect.stringContaining('line 2 of shop.env (KEY) begins with "export"');
  const refused = { status: 409, message: finding };

  test('cannot get a value that would be logged, unless that is forced or stored already', async () => {
    const { root } = cluster;
    await root.writeUnits([unit]);
    await cluster.placed.assign(unit.name, workerId);
    await expect(root.setCredential('shop.env', exported)).rejects.toMatchObject(refused);
    expect(await asWorker.credentialValue('shop.env')).toBeNull();
    const forced = await root.setCredential('shop.env', exported, { restart: true, force: true });
    expect(forced.warnings).toEqual([finding]);
    expect((await asWorker.credentialValue('shop.env'))?.value).toEqual(exported);
    expect((await root.setCredential('shop.env', exported)).result).toBe('unchanged');
    const { warnings } = await root.setCredential('shop.env', Buffer.from('A=1 # one'));
    expect(warnings).toEqual([expect.stringContaining('(A) has a comment')]);
    await expect(root.undoCredential('shop.env', false)).rejects.toMatchObject(refused);
  });

  test('that would be logged is refused to its first unit, and blocks no later deploy', async () => {
    const { root } = cluster;
    await root.setCredential('shop.env', exported);
    await expect(root.writeUnits([unit])).rejects.toMatchObject(refused);
    await expect(root.applyProject('shop', { units: [unit] })).rejects.toMatchObject(refused);
    const plan = await root.planProject('shop', { units: [unit] });
    expect(plan.refusals).toContainEqual(finding);
    expect(JSON.stringify(plan)).not.toMatch(leak);
    expect((await root.planProject('shop', { units: [unit], force: true })).refusals).toEqual([]);
    await root.writeUnits([{ ...unit, name: 'first.service', force: true }]);
    expect(await root.planProject('shop', { units: [unit] })).toMatchObject({
      refusals: [],
      changes: [{ warnings: [finding] }],
    });
  });

  test('is the only kind that is checked', async () => {
    expect(await cluster.root.setCredential('key-1', exported)).not.toHaveProperty('warnings');
  });
});
