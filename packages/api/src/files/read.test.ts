import { randomBytes } from 'node:crypto';
import { buffer } from 'node:stream/consumers';
import { gunzipSync } from 'node:zlib';
import type { ApiClient } from '@muster/client/client';
import { createPeers } from '@muster/control/common/peers';
import { buildSelection } from '@muster/core/files/selection';
import { until } from '../../../registry/src/testing/fixture.ts';
import { TestBundle } from '../testing/bundle-replicas.ts';
import { first, second, third, useKeepingCluster } from '../testing/keeping-cluster.ts';
import { firstId, TrustedCluster } from '../testing/trusted-cluster.ts';

const shop = new TestBundle({ web: 'program', 'shop.yaml': 'workers: 2' });

async function readWeb(client: ApiClient): Promise<string> {
  const selection = buildSelection(
    await client.bundleManifest(shop.digest),
    (f) => f.path === 'web',
  );
  return gunzipSync(await buffer(client.readBundle(shop.digest, selection))).toString();
}

describe('without certificates', () => {
  const cluster = useKeepingCluster();
  beforeEach(async () => {
    await cluster().api.bundleReplicas.pick(first);
    await shop.upload(cluster().at(first));
  });

  test('an admin reads at any machine, and a machine only from the one that it asks', async () => {
    expect(await readWeb(cluster().at(third))).toBe('program');
    expect(await readWeb(cluster().at(first, { isPeer: true }))).toBe('program');
    await expect(readWeb(cluster().at(third, { isPeer: true }))).rejects.toMatchObject({
      code: 'not-found',
    });
    expect(await cluster().at(first).bundle('0'.repeat(64))).toBeNull();
  });

  test('the next holder is asked, and a request does not go round', async () => {
    await cluster().api.bundleReplicas.copy(shop.digest, first, second);
    await cluster().publish(first, { apiUrl: cluster().urls.get(third) ?? null });
    expect(await readWeb(cluster().at(third))).toBe('program');
  });

  test('a selection that does not fit is refused', async () => {
    const chunks = cluster().at(third).readBundle(shop.digest, new Uint8Array(30_000));
    await expect(buffer(chunks)).rejects.toMatchObject({ code: 'invalid-input' });
  });

  test('the fifth stream is refused, until clients that do not read are dropped', async () => {
    const large = new TestBundle({ noise: randomBytes(24 * 1024 ** 2) });
    await large.upload(cluster().at(first));
    const peer = cluster().at(first, { isPeer: true });
    const selection = buildSelection(large.manifest, () => true);
    const streams = [1, 2, 3, 4].map(() => peer.readBundle(large.digest, selection));
    for (const stream of streams) await stream.next();
    await expect(readWeb(peer)).rejects.toMatchObject({ status: 503, code: 'busy' });
    await cluster().hurry(
      until('a free stream', async () => (await readWeb(peer).catch(() => '')) === 'program'),
    );
    for (const stream of streams) await stream.return(undefined);
  });
});

describe('with certificates', () => {
  let cluster: TrustedCluster;
  beforeEach(async () => {
    cluster = await TrustedCluster.open();
  });
  afterEach(() => cluster.close());

  test('workers read from each other, and only from the machine that they mean', async () => {
    const holder = await cluster.serve(second, 'worker', await cluster.enrol('worker', second));
    await cluster.bundleReplicas.pick(firstId);
    await shop.upload(cluster.root);
    await cluster.bundleReplicas.copy(shop.digest, firstId, second);
    const access = { role: 'worker', registry: cluster.registry.access } as const;
    const peers = createPeers(await cluster.enrol('worker', third), access);
    expect(await readWeb(await peers(second, holder.url))).toBe('program');
    await expect(readWeb(await peers(firstId, holder.url))).rejects.toThrow('is not in the cert');
    await expect(peers(second, `unix:${holder.socket}`)).rejects.toThrow('has no valid URL');
    await cluster.root.revokeCertificates(second);
    await expect(readWeb(await peers(second, holder.url))).rejects.toThrow('is revoked');
  });

  test('a slow worker leaves a stream to other workers, and workers take none from servers', async () => {
    const large = new TestBundle({ noise: randomBytes(24 * 1024 ** 2) });
    await cluster.bundleReplicas.pick(firstId);
    for (const bundle of [shop, large]) await bundle.upload(cluster.root);
    const slow = cluster.client(await cluster.enrol('worker', second));
    const other = cluster.client(await cluster.enrol('worker', third));
    const selection = buildSelection(large.manifest, () => true);
    const streams = [slow, slow, slow, other].map((each) =>
      each.readBundle(large.digest, selection),
    );
    for (const stream of streams.slice(0, 3)) await stream.next();
    await expect(readWeb(slow)).rejects.toMatchObject({ code: 'busy' });
    await streams[3]?.next();
    await expect(readWeb(other)).rejects.toMatchObject({ code: 'busy' });
    expect(await readWeb(cluster.client(cluster.first.tls))).toBe('program');
    for (const stream of streams) await stream.return(undefined);
  });

  test('a server that is no replica passes on an upload, and a worker a read', async () => {
    const server = await cluster.serve(second, 'server', await cluster.enrol('server', second));
    const worker = await cluster.serve(third, 'worker', await cluster.enrol('worker', third));
    const kim = await cluster.enrol('admin', 'kim');
    await cluster.bundleReplicas.pick(firstId);
    await shop.upload(cluster.client(kim, server));
    expect(await readWeb(cluster.client(kim, worker))).toBe('program');
    await expect(readWeb(cluster.client(worker.tls, server))).rejects.toThrow('does not have');
  });
});
