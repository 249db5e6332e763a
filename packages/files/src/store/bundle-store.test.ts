import { existsSync, mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { selectedFiles, buildSelection } from '@muster/core/files/selection';
import { add, digestAt, never, noise, bundleOf, useStores } from '../testing/test-store.ts';

const stores = useStores();
const inStore = (...parts: string[]): string => join(stores.folder(), 'files', ...parts);

const shop = {
  'bin/web*': noise(1, 1_300_000),
  'etc/a.yaml': 'workers: 2\n',
  'etc/copy.yaml': 'workers: 2\n',
  empty: '',
  python: '-> /usr/bin/python3',
  'zz/empty*': '',
};

test('a store without bundles creates nothing', async () => {
  const store = stores.open();
  expect([await store.list(), await store.damaged()]).toEqual([[], []]);
  expect(await store.manifest(bundleOf(shop).digest)).toBeNull();
  await store.missing(bundleOf(shop).manifest);
  await store.prune(0);
  expect(readdirSync(stores.folder())).toEqual([]);
});

test.each([
  ['a folder', shop],
  ['one file', { '*': 'echo' }],
  ['one empty file', { '': '' }],
  ['many files', Object.fromEntries([...Array(150).keys()].map((i) => [`d${i % 3}/${i}`, `${i}`]))],
])('%s travels from store to store', async (_, contents) => {
  const [first, second, bundle] = [stores.open(), stores.open('second'), bundleOf(contents)];
  const { digest, manifest } = bundle;
  const seen: number[] = [];
  let changes = 0;
  second.onChange(() => (changes += 1));
  await add(first, bundle);
  await second.add(
    manifest,
    (selection) => Promise.resolve({ selection, chunks: first.send(digest, selection) }),
    { signal: never, progress: (bytes) => seen.push(bytes) },
  );
  expect(digestAt(second.pathOf(digest))).toBe(digest);
  expect([await second.list(), changes]).toEqual([[digest], 1]);
  expect((await stores.open('second').manifest(digest))?.entries).toEqual(manifest.entries);
  expect(seen).toEqual(seen.toSorted((a, b) => a - b));
  expect(seen.at(-1)).toBe(manifest.bytes);
  await second.verify(digest, never);
  expect(readdirSync(inStore('incoming'))).toEqual([]);
});

test('the same bytes travel once, also with another path or mode', async () => {
  const store = stores.open();
  const { 'bin/web*': web, ...rest } = shop;
  const [old, next] = [bundleOf(shop), bundleOf({ ...rest, web, 'etc/a.yaml': 'workers: 4\n' })];
  await add(store, old);
  await add(store, old);
  const missing = selectedFiles(next.manifest, await store.missing(next.manifest));
  await add(store, next);
  expect(old.asked).toEqual([['bin/web', 'empty', 'etc/a.yaml']]);
  expect([missing.map(({ path }) => path), ...next.asked]).toEqual([
    ['etc/a.yaml'],
    ['etc/a.yaml'],
  ]);
  expect(digestAt(store.pathOf(next.digest))).toBe(next.digest);
  const inode = ({ digest }: typeof old): number =>
    statSync(`${store.pathOf(digest)}/etc/copy.yaml`).ino;
  expect(inode(next)).toBe(inode(old));
});

test('a stream may bring more files than are missing', async () => {
  const [store, bundle] = [stores.open(), bundleOf(shop)];
  await add(store, bundleOf({ a: 'workers: 2\n' }));
  await add(store, {
    ...bundle,
    open: () => bundle.open(buildSelection(bundle.manifest, () => true)),
  });
  expect(digestAt(store.pathOf(bundle.digest))).toBe(bundle.digest);
});

test('the first list clears what a crash has left', async () => {
  mkdirSync(inStore('incoming/half/tree'), { recursive: true });
  writeFileSync(inStore('incoming/half/tree/a'), 'a');
  expect(await stores.open().list()).toEqual([]);
  expect(readdirSync(inStore('incoming'))).toEqual([]);
});

test('a store that cannot be read is not empty', async () => {
  mkdirSync(inStore());
  writeFileSync(inStore('trees'), '');
  await expect(stores.open().list()).rejects.toMatchObject({ code: 'ENOTDIR' });
});

test.each(['list', 'manifest'] as const)('%s notices a store that was emptied', async (call) => {
  const [store, bundle] = [stores.open(), bundleOf(shop)];
  await add(store, bundle);
  await store.manifest(bundle.digest);
  let changes = 0;
  store.onChange(() => (changes += 1));
  rmSync(inStore(), { recursive: true });
  expect((await store[call](bundle.digest)) ?? []).toEqual([]);
  expect(changes).toBe(1);
  await add(store, bundle);
  expect(digestAt(store.pathOf(bundle.digest))).toBe(bundle.digest);
});

test('a removed bundle leaves its files until they are pruned', async () => {
  const [store, bundle, other] = [stores.open(), bundleOf(shop), bundleOf({ a: 'workers: 2\n' })];
  await Promise.all([add(store, bundle), add(store, bundle)]);
  await add(store, other);
  expect(await store.remove(bundle.digest, () => Promise.resolve(false))).toBe(false);
  expect(await store.list()).toContain(bundle.digest);
  expect(await store.remove(bundle.digest, () => Promise.resolve(true))).toBe(true);
  expect([await store.list(), existsSync(store.pathOf(bundle.digest))]).toEqual([
    [other.digest],
    false,
  ]);
  await store.prune(60_000);
  expect(readdirSync(inStore('objects'))).toHaveLength(4);
  await store.prune(0);
  expect(readdirSync(inStore('objects'))).toHaveLength(1);
  expect(readdirSync(inStore('incoming'))).toEqual([]);
});

test('a path never has the size and second that it had with another content', async () => {
  const store = stores.open();
  const began = Math.floor(Date.now() / 1_000);
  const [a, swapped] = [bundleOf({ p: 'one', q: 'two' }), bundleOf({ p: 'two', q: 'one' })];
  const times: number[] = [];
  for (const bundle of [a, swapped, bundleOf({ p: 'new' }), a]) {
    await add(store, bundle);
    times.push(Math.floor(statSync(`${store.pathOf(bundle.digest)}/p`).mtimeMs / 1_000));
  }
  expect([new Set(times).size, times[3]]).toEqual([3, times[0]]);
  expect(times[0]).toBeGreaterThanOrEqual(began);
});

test('a digest cannot be a path', async () => {
  const removal = stores.open().remove('../..', () => Promise.resolve(true));
  await expect(removal).rejects.toThrow('"../.." is not a digest');
});

test('content that comes back is newer than what it replaces, and other files keep their time', async () => {
  const store = stores.open();
  const [good, bad] = [
    bundleOf({ style: 'good', logo: 'x' }),
    bundleOf({ style: 'evil', logo: 'x' }),
  ];
  const timeOf = ({ digest }: typeof good, name: string): number =>
    statSync(join(store.pathOf(digest), name)).mtimeMs;
  for (const bundle of [good, bad]) await add(store, bundle);
  const logo = timeOf(good, 'logo');
  await store.touchChanged(good.digest, bad.digest);
  expect(timeOf(good, 'style')).toBeGreaterThanOrEqual(
    Math.floor(timeOf(bad, 'style') / 1000 + 1) * 1000,
  );
  expect(timeOf(good, 'logo')).toBe(logo);
  await store.touchChanged(good.digest, null);
  expect(timeOf(good, 'logo')).toBeGreaterThan(logo);
});
