import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { createApiClient } from './client.ts';

const requests: string[] = [];
let version = '';
const server = createServer((req, res) => {
  requests.push(`${req.method} ${req.url}`);
  res.setHeader('Server', `musterd/${version}`).end('{}');
});

beforeAll(() => once(server.listen(0, '127.0.0.1'), 'listening'));
afterAll(() => void server.close());

function clientOf(serverVersion: string, checksVersion = true) {
  [version, requests.length] = [serverVersion, 0];
  const { port } = server.address() as AddressInfo;
  return createApiClient({ endpoint: `http://127.0.0.1:${port}`, checksVersion });
}

test.each(['0.1.0', '0.6.0', '0.6.1-rc.1'])('musterd %s gets reads, but no write', async (old) => {
  const client = clientOf(old);
  await client.cluster();
  await expect(client.destroyUnits(['a.service'])).rejects.toMatchObject({
    code: 'older-version',
    message: expect.stringContaining(`runs musterd/${old}`),
  });
  expect(requests).toEqual(['GET /v1/cluster', 'GET /v1/version']);

  version = '0.7.0';
  await client.destroyUnits(['a.service']);
  expect(requests.at(-1)).toBe('POST /v1/units/destroy');
});

test.each(['0.7.0', '0.10.0', '1.2.0'])(
  'musterd %s is asked once for its version',
  async (good) => {
    const client = clientOf(good);
    await client.destroyUnits(['a.service']);
    await client.destroyUnits(['b.service']);
    expect(requests).toEqual([
      'GET /v1/version',
      'POST /v1/units/destroy',
      'POST /v1/units/destroy',
    ]);
  },
);

test('an earlier response saves that request', async () => {
  const client = clientOf('0.7.0');
  await client.cluster();
  await client.destroyUnits(['a.service']);
  expect(requests).toEqual(['GET /v1/cluster', 'POST /v1/units/destroy']);
});

test('a client without the check, as musterd has, writes to any version', async () => {
  await clientOf('0.6.0', false).destroyUnits(['a.service']);
  expect(requests).toEqual(['POST /v1/units/destroy']);
});
