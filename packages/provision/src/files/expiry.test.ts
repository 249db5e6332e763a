import type { Manifest } from '@muster/core/files/manifest';
import { buildSelection } from '@muster/core/files/selection';
import { MemoryBundleStore } from '@muster/files/store/memory-bundle-store';
import { BundleCluster, bundleOf } from '../testing/bundle-cluster.ts';
import type { BundleMachine } from '../testing/bundle-cluster.ts';

const [old, next] = [bundleOf('old'), bundleOf('next')];
let cluster: BundleCluster;
let k: BundleMachine;
let l: BundleMachine;
let requests: object[];

function upload(bundle: Manifest): { end: string } {
  const seen = { end: 'waits' };
  const all = buildSelection(bundle, () => true);
  const open = async () => MemoryBundleStore.stream(bundle, all);
  k.process.bundles.served.add(bundle, open, { signal: k.signal, deployerOf: 'shop' }).then(
    () => (seen.end = 'stored'),
    (error: Error) => (seen.end = error.message),
  );
  return seen;
}

/** Both replicas have just started, so all their bundles count as used a moment ago. */
beforeEach(async () => {
  cluster = new BundleCluster();
  cluster.keep('k', 'l');
  cluster.record(old);
  [k, l] = [await cluster.add('k', old), await cluster.add('l', old)];
  requests = [];
  cluster.expireRevisions = async (request) => {
    requests.push(request);
    const key = `/muster/tree/${old.digest}`;
    await cluster.etcd.connect('api').txn({ success: [{ type: 'delete', key }] });
    return [old.digest];
  };
});
afterEach(() => cluster.close());

test('an upload gets the room of an expired revision at once', async () => {
  k.store.capacity = 1400;
  const seen = upload(next);
  await cluster.clock.advance(1000);
  expect([seen.end, await k.store.list()]).toEqual(['stored', [next.digest]]);
  expect(requests).toMatchObject([{ project: 'shop', neededBytes: 600 }]);
});

test("a replica with a smaller disk expires revisions of the uploader's project", async () => {
  l.store.capacity = 1400;
  upload(next);
  await cluster.clock.advance(1000);
  await k.process.registry.units.bundles.note({
    ...next,
    isSafe: false,
    downloads: [],
    deployerOf: 'shop',
  });
  await cluster.clock.advance(2000);
  expect([await l.store.list(), l.lacksRoom]).toEqual([[next.digest], false]);
  expect(requests).toMatchObject([{ project: 'shop' }]);
});

test('an upload waits for a backup, and is refused if that goes on', async () => {
  k.store.capacity = 1400;
  const release = k.process.bundles.keepForBackup();
  const first = upload(next);
  await cluster.clock.advance(21_000);
  expect([first.end, requests]).toEqual([expect.stringContaining('a backup has ended'), []]);

  const second = upload(next);
  await cluster.clock.advance(1000);
  release();
  await cluster.clock.advance(1000);
  expect(second.end).toBe('stored');
});
