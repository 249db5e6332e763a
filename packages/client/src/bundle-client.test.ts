import { once } from 'node:events';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { createApiClient } from './client.ts';
import type { ApiClient } from './client.ts';

const plain = '[Service]\nExecStart=/opt/shop/web\n';
const withFiles = `${plain}[X-Files]\nTree=sha256:${'0'.repeat(64)}:/opt/shop\n`;

/** Like a musterd from before files, it refuses unknown keys and paths, and stores any text. */
const older = createServer((req, res) => {
  const refuse = (status: number, code: string): void =>
    void res.writeHead(status).end(JSON.stringify({ error: { code, message: code } }));
  if (req.url === '/v1/version') return void res.end(JSON.stringify(version));
  if (req.url?.startsWith('/v1/trees') === true) return refuse(404, 'no-such-path');
  void json(req).then((body) =>
    Object.keys(Object(body)).join() === 'units' ? res.end('{}') : refuse(400, 'invalid-input'),
  );
});
let version: object;
beforeEach(() => {
  version = { version: '0.1.0' };
});
let client: ApiClient;
beforeAll(async () => {
  await once(older.listen(0, '127.0.0.1'), 'listening');
  client = createApiClient({ endpoint: `http://127.0.0.1:${Object(older.address()).port}` });
});
afterAll(() => void older.close());

const unitsOf = (file: string) => [{ name: 'web.service', file, desiredState: 'loaded' as const }];
const tooOld = { code: 'older-version', message: expect.stringContaining('too old to keep files') };

test.each([
  ['units', (file: string) => client.writeUnits(unitsOf(file))],
  ['a project', (file: string) => client.applyProject('shop', { units: unitsOf(file) })],
])('an older musterd stores %s, unless they have files or access rules', async (_, store) => {
  expect(await store(plain)).toEqual({});
  await expect(store(withFiles)).rejects.toMatchObject(tooOld);
  for (const line of ['RouteAuth=users', '  RouteAllow = 10.0.0.0/8']) {
    await expect(store(`${plain}[X-Fleet]\n${line}\n`)).rejects.toMatchObject({
      code: 'older-version',
      message: expect.stringContaining('has version 0.1.0, and would leave a route'),
    });
  }
  await expect(store(`${plain}[X-Fleet]\nBackup=daily\n`)).rejects.toMatchObject({
    code: 'older-version',
    message: expect.stringContaining('has version 0.1.0, and would ignore Backup='),
  });
});

test('an older musterd does not seem to have no bundles', async () => {
  await expect(client.bundle('0'.repeat(64))).rejects.toMatchObject(tooOld);
  await expect(client.bundleManifest('0'.repeat(64))).rejects.toMatchObject(tooOld);
});

test.each([
  [{ version: '0.3.0' }, 'ignore PublicPorts='],
  [{ version: '0.4.0', recordVersion: 19 }, 'ignore DiskMax='],
  [{ version: '0.4.0' }, 'stored'],
  [{ version: '0.5.0', recordVersion: 21 }, 'stored'],
])('each option of a file is compared with the musterd %j', async (daemon, outcome) => {
  version = daemon;
  const units = unitsOf(`${plain}[X-Fleet]\nPublicPorts=80\n DiskMax = 1G\n`);
  expect(await client.writeUnits(units).then(() => 'stored', String)).toContain(outcome);
});
