import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { DiskUsageBody } from '@muster/protocol/bodies';
import { m1, m2, useCliCluster } from '../../testing/cli-cluster.ts';

const cli = useCliCluster();
const gib = 1024 ** 3;
const cache = { kind: 'cache', owner: 'shop', path: '/var/cache/shop', bytes: 2 * gib } as const;
const journal = { kind: 'journal', owner: null, path: '/var/log/journal', bytes: gib } as const;
let parts: DiskUsageBody['parts'];

beforeEach(async () => {
  parts = [cache, { ...journal, advice: 'Vacuum it.' }];
  const sizes = { totalBytes: 40 * gib, freeBytes: gib, reserveBytes: 2 * gib };
  cli().disk = {
    measure: async () => ({ path: '/var/lib/muster', ...sizes, parts }),
    free: async () => {
      parts = [journal];
      return { cacheBytes: cache.bytes, bundleBytes: 0 };
    },
    describeLargestPart: async () => undefined,
  };
  await cli().restartServer();
});

test('the parts are listed with their advice, and only --free removes any', async () => {
  expect(await cli().musterctl('disk', 'host-12')).toEqual({
    status: 0,
    err: '',
    out: `box: 1G of 40G free, and the reserve is 2G
KIND     OF    SIZE  PATH
cache    shop  2G    /var/cache/shop
journal  -     1G    /var/log/journal
/var/log/journal: Vacuum it.
Other files use about 36G. To find them, run there as root: du -xh -t 100M $(stat -c %m /var/lib/muster) | sort -h
`,
  });
  const { status, out } = await cli().musterctl('disk', 'host-12', '--free', '-o', 'json');
  expect([status, JSON.parse(out)]).toMatchObject([
    0,
    {
      expired: [],
      machines: [{ machine: m1, freed: { cacheBytes: 2 * gib }, disk: { parts: [journal] } }],
    },
  ]);
});

test('other files are named only if they use more than the parts on the same disk', async () => {
  parts = [{ ...cache, bytes: 30 * gib }];
  expect((await cli().musterctl('disk', 'host-12')).out).not.toContain('Other files');
  parts = [{ ...cache, bytes: 30 * gib, isOnOtherDisk: true }];
  expect((await cli().musterctl('disk', 'host-12')).out).toContain('Other files use about 39G');
});

test('a part that cannot be measured has no size, and fails the command', async () => {
  parts = [{ ...journal, bytes: null, error: 'Input/output error' }];
  expect(await cli().musterctl('disk', 'host-12')).toEqual({
    status: 1,
    out: expect.stringMatching(/journal +- +\? +\S+\n$/),
    err: expect.stringContaining('cannot measure /var/log/journal (journal): Input/output error'),
  });
});

test('a machine that fails or does not answer is named, and the others are shown', async () => {
  const peer = createServer((req, res) => {
    const isKnown = req.url === '/v1/version';
    res.writeHead(isKnown ? 200 : 500, { 'Content-Type': 'application/json' });
    res.end(JSON.stringify(isKnown ? {} : { error: { code: 'internal', message: 'broken' } }));
  });
  await new Promise<void>((resolve) => peer.listen(0, '127.0.0.1', resolve));
  const { port } = peer.address() as AddressInfo;
  cli().cluster.addMachine(m2, '10.0.0.2', { apiUrl: `http://127.0.0.1:${port}` });

  const failed = await cli().musterctl('disk');
  await new Promise((resolve) => peer.close(resolve));
  expect(failed).toEqual({
    status: 1,
    out: expect.stringContaining('/var/cache/shop'),
    err: expect.stringContaining('warning: host-56: its musterd has failed: broken'),
  });

  const silent = await cli().musterctl('disk', '-o', 'json');
  expect([silent.status, JSON.parse(silent.out).machines]).toMatchObject([
    1,
    [{ disk: expect.anything() }, { machine: m2, error: { code: 'machine-unreachable' } }],
  ]);
});
