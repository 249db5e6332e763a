// suite: lab
import { randomBytes } from 'node:crypto';
import { connect } from 'node:net';
import { gzipSync } from 'node:zlib';
import { createApiClient } from '@muster/client/client';
import { selectedFiles, buildSelection } from '@muster/core/files/selection';
import type { BundleContentStream } from '@muster/core/interfaces/bundle-store';
import { until } from '../../../registry/src/testing/fixture.ts';
import { TestBundle } from '../testing/bundle-replicas.ts';
import { first, second, third, useKeepingCluster } from '../testing/keeping-cluster.ts';

const cluster = useKeepingCluster();
const shop = new TestBundle({ web: 'program', 'shop.yaml': 'workers: 2' });
const large = new TestBundle({ noise: randomBytes(24 * 1024 ** 2) });
const all = (bundle: TestBundle) => bundle.stream(buildSelection(bundle.manifest, () => true));
const recorded = () =>
  until('the record', async () => (await cluster().at(first).bundle(shop.digest)) !== null);
const nobodyListens = 'http://127.0.0.1:1';

test('a single replica is enough, with a warning, and equal files are not asked for again', async () => {
  const { api, audit } = cluster();
  await api.bundleReplicas.pick(first);
  const client = cluster().at(first);
  await client.missingFiles(shop.manifest);
  expect([(await client.bundles()).trees, audit]).toEqual([[], []]);
  expect(await shop.upload(client)).toMatchObject({
    machines: 1,
    warnings: [expect.stringContaining(`only machine ${first} (host-aa)`)],
  });
  expect(audit).toMatchObject([{ request: `PUT /v1/trees/${shop.digest}`, files: 2, status: 200 }]);
  const { manifest } = new TestBundle({ web: 'program', 'shop.yaml': 'workers: 4' });
  const missing = selectedFiles(manifest, await client.missingFiles(manifest));
  expect(missing.map(({ path }) => path)).toEqual(['shop.yaml']);
});

test('a check lists only the named bundles, and finds a loss that no replica has reported', async () => {
  const { bundleReplicas, cluster: fake } = cluster().api;
  await bundleReplicas.pick(first);
  const other = new TestBundle({ web: 'other' });
  for (const bundle of [shop, other]) await bundle.upload(cluster().at(first));
  await bundleReplicas.seen();
  const check = () =>
    cluster()
      .at(second)
      .checkBundles([shop.digest, '0'.repeat(64)]);
  expect(await check()).toMatchObject({
    isChecked: true,
    trees: [{ digest: shop.digest, needsUpload: false }],
  });
  await bundleReplicas.lose(shop.digest);
  fake.store.put(`/muster/copy/${first}/${shop.digest}`, '{}');
  await bundleReplicas.seen();
  expect(await cluster().at(second).bundle(shop.digest)).toMatchObject({ needsUpload: false });
  expect(await check()).toMatchObject({ trees: [{ needsUpload: true }] });
  await expect(cluster().at(second).checkBundles(['x'])).rejects.toMatchObject({ status: 400 });
});

test('a bundle is safe when a second replica has it, and other machines do not count', async () => {
  const { bundleReplicas } = cluster().api;
  await bundleReplicas.pick(first, third);
  const upload = shop.upload(cluster().at(first));
  await recorded();
  await bundleReplicas.copy(shop.digest, first, second);
  await expect(cluster().hurry(upload)).rejects.toMatchObject({
    code: 'files-few-copies',
    message: expect.stringContaining(`${third} (host-cc) has not fetched them`),
  });
  const client = cluster().at(second);
  expect(await client.bundle(shop.digest)).toMatchObject({ isSafe: false, needsUpload: true });
  const again = shop.upload(client);
  await bundleReplicas.copy(shop.digest, first, third);
  expect(await again).toMatchObject({ machines: 3, warnings: [] });
  await bundleReplicas.seen();
  expect(await client.bundle(shop.digest)).toMatchObject({
    isSafe: true,
    needsUpload: false,
    holders: [
      { machine: first, isKeeper: true, apiUrl: cluster().urls.get(first) },
      { machine: third, isKeeper: true },
      { machine: second, isKeeper: false },
    ],
  });
});

test('the wait outlasts the time limit of the client, and ends when the other replica is gone', async () => {
  const { api } = cluster();
  await api.bundleReplicas.pick(first, second);
  const upload = shop.upload(cluster().at(third, { timeoutMs: 1500 }));
  await recorded();
  const begun = performance.now();
  await until('the limit to pass', () => performance.now() - begun > 2000);
  await api.cluster.removeMachine(second);
  expect((await upload).warnings).toHaveLength(1);
});

test.each([
  ['has no room', { lacksRoomForTrees: true }],
  ['has no running musterd', { awaySince: 1 }],
] as const)('a replica that %s is named, and does not stop a deploy', async (why, facts) => {
  const { bundleReplicas } = cluster().api;
  await bundleReplicas.pick(first, second);
  await cluster().publish(first, facts);
  const client = cluster().at(third);
  const upload = shop.upload(client);
  await until('the record', async () => (await client.bundle(shop.digest)) !== null);
  const { warnings } = await cluster().hurry(upload);
  expect(warnings).toEqual([expect.stringContaining(`only machine ${second} (host-bb) keeps`)]);
  expect(warnings[0]).toContain(`${first} (host-aa) ${why}`);
  await bundleReplicas.seen();
  expect(await client.bundle(shop.digest)).toMatchObject({ isSafe: true, needsUpload: false });
});

test('a full replica is no reason to do without one that could fetch', async () => {
  await cluster().api.bundleReplicas.pick(first, second, third);
  await cluster().publish(second, { lacksRoomForTrees: true });
  const upload = shop.upload(cluster().at(first));
  await recorded();
  await expect(cluster().hurry(upload)).rejects.toThrow(`${second} (host-bb) has no room`);
});

test('a bundle that only a stopped replica has is sent again, if another replica can take it', async () => {
  const { bundleReplicas } = cluster().api;
  const client = cluster().at(second);
  await bundleReplicas.pick(first);
  await shop.upload(client);
  await cluster().publish(first, { awaySince: 1 });
  expect(await client.bundle(shop.digest)).toMatchObject({ needsUpload: false });
  await bundleReplicas.pick(first, second);
  expect(await client.bundle(shop.digest)).toMatchObject({ needsUpload: true });
  await shop.upload(client);
  expect(await bundleReplicas.storeOf(second).list()).toEqual([shop.digest]);
});

test('a record that is removed during the wait is written again', async () => {
  const { bundleReplicas } = cluster().api;
  await bundleReplicas.pick(first, second);
  const upload = shop.upload(cluster().at(first));
  await recorded();
  await bundleReplicas.collect(shop.digest);
  await recorded();
  await bundleReplicas.copy(shop.digest, first, second);
  expect((await upload).machines).toBe(2);
});

test('a lost bundle needs an upload, which repairs it even if the second replica is stuck', async () => {
  const { bundleReplicas } = cluster().api;
  const client = cluster().at(first);
  await bundleReplicas.pick(first);
  await shop.upload(client);
  await bundleReplicas.lose(shop.digest);
  await bundleReplicas.pick(first, second);
  expect((await client.bundles()).trees).toMatchObject([
    { isSafe: true, needsUpload: true, machines: 0, keepers: [] },
  ]);
  const upload = shop.upload(client);
  await until('a copy', async () => (await client.bundle(shop.digest))?.holders.length === 1);
  expect((await cluster().hurry(upload)).warnings).toHaveLength(1);
  expect((await client.bundles()).trees).toMatchObject([{ needsUpload: false, keepers: [first] }]);
});

test('uploads at the same time add up their downloads, of which the last 32 stay', async () => {
  await cluster().api.bundleReplicas.pick(first);
  const client = cluster().at(first);
  const keys = Array.from({ length: 33 }, (_, i) => String(i).padStart(64, '0'));
  const stored = async (): Promise<unknown> => {
    await cluster().api.bundleReplicas.seen();
    return (await client.bundle(shop.digest))?.downloads.toSorted();
  };
  await shop.upload(client, keys.slice(0, 1));
  await Promise.all([
    shop.upload(client, keys.slice(1, 9)),
    shop.upload(client, keys.slice(9, 32)),
  ]);
  expect(await stored()).toEqual(keys.slice(0, 32));
  await shop.upload(client, keys.slice(32));
  expect(await stored()).toEqual(keys.slice(1));
});

test('an upload waits for the leader to pick replicas, and says what it takes if there are none', async () => {
  const client = cluster().at(first);
  await expect(cluster().hurry(shop.upload(client))).rejects.toMatchObject({
    code: 'no-keeper',
    message: expect.stringContaining('TCP address'),
  });
  const upload = client.putBundle(
    shop.manifest,
    shop.stream(await client.missingFiles(shop.manifest)),
  );
  await cluster().api.bundleReplicas.pick(second);
  expect((await upload).machines).toBe(1);
});

test('a machine that is no replica passes the upload on to the first one that answers', async () => {
  const { bundleReplicas } = cluster().api;
  await bundleReplicas.pick(first, second);
  await cluster().publish(first, { apiUrl: nobodyListens });
  const upload = shop.upload(cluster().at(third));
  await recorded();
  expect(await bundleReplicas.storeOf(third).list()).toEqual([]);
  await bundleReplicas.copy(shop.digest, second, first);
  expect((await upload).machines).toBe(2);
  await cluster().publish(second, { apiUrl: null });
  await expect(shop.upload(cluster().at(third))).rejects.toThrow('(host-aa) does not answer');
});

describe.each([
  ['the keeper', first],
  ['another machine', third],
])('a refusal in the middle of a large body reaches the client through %s', (_, asked) => {
  beforeEach(() => cluster().api.bundleReplicas.pick(first));
  const put = (files: BundleContentStream) => cluster().at(asked).putBundle(large.manifest, files);

  test('no room', async () => {
    cluster().api.bundleReplicas.full.add(first);
    const piece = Buffer.alloc(65_536);
    let isClosed = false;
    async function* endless(): AsyncGenerator<Uint8Array> {
      try {
        for (;;) yield piece;
      } finally {
        isClosed = true;
      }
    }
    const refused = put({ ...all(large), chunks: endless() });
    await expect(refused).rejects.toMatchObject({ status: 507, code: 'files-no-space' });
    await until('the source to be closed', () => isClosed);
  });

  test('too few files', async () => {
    const selection = buildSelection(large.manifest, () => false);
    await expect(put({ ...all(large), selection })).rejects.toMatchObject({ code: 'tree-missing' });
  });

  test('other bytes', async () => {
    const other = new TestBundle({ noise: Buffer.alloc(24 * 1024 ** 2) });
    await expect(put(all(other))).rejects.toMatchObject({ code: 'files-mismatch' });
    expect((await cluster().at(first).bundles()).trees).toEqual([]);
  });
});

test('a body larger than any in JSON arrives, also at the second endpoint of a list', async () => {
  await cluster().api.bundleReplicas.pick(first);
  const endpoint = `${nobodyListens},${cluster().urls.get(third)}`;
  await createApiClient({ endpoint }).putBundle(large.manifest, all(large));
  expect(await cluster().api.bundleReplicas.storeOf(first).list()).toEqual([large.digest]);
});

test('connections of a tunnel are used again, also after a refusal', async () => {
  const { bundleReplicas, socketPath } = cluster().api;
  await bundleReplicas.pick(first);
  const dialer = { via: 'through a tunnel', dial: () => connect(socketPath) };
  const client = createApiClient({ endpoint: 'unix:/far/away', dialer });
  bundleReplicas.full.add(first);
  await expect(client.putBundle(large.manifest, all(large))).rejects.toThrow('cannot keep');
  bundleReplicas.full.clear();
  for (const bundle of [shop, large, shop]) expect((await bundle.upload(client)).machines).toBe(1);
});

test('a reader is refused before anything is read from the source', async () => {
  const reader = createApiClient({ endpoint: await cluster().api.serveReaders() });
  const chunks = { [Symbol.asyncIterator]: jest.fn() };
  await expect(reader.putBundle(shop.manifest, { ...all(shop), chunks })).rejects.toThrow(
    'this socket is for readers',
  );
  expect(chunks[Symbol.asyncIterator]).not.toHaveBeenCalled();
});

test('an error of the source is thrown as it is, and nothing is stored', async () => {
  await cluster().api.bundleReplicas.pick(first);
  const failure = new Error('the source has changed');
  async function* chunks(): AsyncGenerator<Uint8Array> {
    yield gzipSync('workers').subarray(0, 12);
    throw failure;
  }
  const client = cluster().at(third);
  await expect(client.putBundle(shop.manifest, { ...all(shop), chunks: chunks() })).rejects.toBe(
    failure,
  );
  await until('the end of the request', () => cluster().audit.length > 0);
  expect((await client.bundles()).trees).toEqual([]);
});

test('a client that stops sending is dropped', async () => {
  await cluster().api.bundleReplicas.pick(first);
  const chunks = { [Symbol.asyncIterator]: () => ({ next: () => new Promise<never>(() => {}) }) };
  const upload = cluster()
    .at(first)
    .putBundle(shop.manifest, { ...all(shop), chunks });
  await expect(cluster().hurry(upload)).rejects.toThrow('the connection was cut');
});

test.each([
  ['is larger than 64M', gzipSync(Buffer.alloc(65 * 1024 ** 2))],
  ['is not in gzip', Buffer.from('text')],
  ['does not have the digest', gzipSync(large.manifest.encoded)],
])('a manifest that %s is refused', async (sentence, body) => {
  const headers = { 'content-type': 'application/octet-stream' };
  const path = `/v1/trees/${shop.digest}/missing`;
  const { status, text } = await cluster().api.request('POST', path, { body, headers });
  expect([status, text]).toEqual([400, expect.stringContaining(sentence)]);
});
