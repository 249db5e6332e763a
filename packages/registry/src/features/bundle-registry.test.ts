import { createKeyBuilder } from '../records/keys.ts';
import { unitWrite } from '../testing/fixture.ts';
import { PlacedCluster } from '../testing/placed-cluster.ts';
import { commitWritesInBatches } from '../records/conditional-writes.ts';
import { get, singleKeyRange, remove } from '../store/store.ts';
import { EtcdBundleRegistry } from './bundle-registry.ts';

const keys = createKeyBuilder('/muster');
const digest = 'd'.repeat(64);
const bundle = { digest, bytes: 1, files: 1, isSafe: true, downloads: [] };
const texts = new Map([['hash', `[X-Files]\nTree=sha256:${digest}:/opt/shop\n`]]);

let cluster: PlacedCluster;
beforeEach(() => {
  cluster = new PlacedCluster();
});
afterEach(() => cluster.close());

test('a text is not stored if its bundle is removed between the read and the write', async () => {
  await cluster.units.bundles.note(bundle);
  const store = cluster.store.connect('test');
  const registry = new EtcdBundleRegistry({
    clock: { now: () => 0 },
    keys,
    read: async (wanted) => {
      const { gets } = await store.txn({ success: wanted.map((key) => get(singleKeyRange(key))) });
      await store.txn({ success: [remove(keys.tree(digest))] });
      return new Map(gets.flatMap((page) => page.keys.map((stored) => [stored.key, stored])));
    },
    write: async (change) => {
      const fence = { target: 'mod', key: '/none', equals: 0 } as const;
      const [outcome] = await commitWritesInBatches({
        store,
        fence,
        auditKey: '',
        changes: [change],
      });
      return outcome?.type === 'written' ? outcome : { type: 'conflict' };
    },
  });
  expect(await registry.storeTexts(texts)).toEqual([digest]);
  expect([await cluster.fileHashes(), cluster.store.value(keys.tree(digest))]).toEqual([[], null]);
});

test('a bundle is marked as safe only if its record has not changed or gone', async () => {
  const { bundles } = cluster.units;
  const old = await bundles.note({ ...bundle, isSafe: false });
  await cluster.store.connect('leader').txn({ success: [remove(keys.tree(digest))] });
  expect([await bundles.markSafe(old), cluster.store.value(keys.tree(digest))]).toEqual([
    null,
    null,
  ]);
  const current = await bundles.note({ ...bundle, isSafe: false });
  expect([await bundles.markSafe(old), await bundles.storeTexts(texts)]).toEqual([null, [digest]]);
  expect(await bundles.markSafe(current)).toBe(cluster.store.revision);
  expect(await bundles.storeTexts(texts)).toEqual([]);
});

test('an upload replaces a record that does not parse, and a later one leaves it safe', async () => {
  cluster.store.put(keys.tree(digest), 'damaged');
  expect(await cluster.units.bundles.storeTexts(texts)).toEqual([digest]);
  await cluster.units.bundles.note(bundle);
  await cluster.units.bundles.note({ ...bundle, isSafe: false });
  expect(await cluster.units.bundles.storeTexts(texts)).toEqual([]);
});

test('a unit does not bring back a text that was swept after it was stored ahead', async () => {
  const write = (name: string) => ({ ...unitWrite(name), needsStoredText: true as const });
  const results = async (...names: string[]): Promise<string[]> =>
    (await cluster.units.write(names.map(write))).map(({ type }) => type);
  expect(await results('a.service')).toEqual(['conflict']);
  expect(await cluster.fileHashes()).toEqual([]);
  const { hash = '', file = '' } = unitWrite('a.service').set ?? {};
  cluster.store.put(keys.file(hash), file);
  const many = Array.from({ length: 300 }, (_, i) => `a@${i}.service`);
  expect(new Set(await results(...many))).toEqual(new Set(['written']));
});
