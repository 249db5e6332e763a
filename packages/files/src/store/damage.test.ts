import * as fs from 'node:fs';
import { join } from 'node:path';
import { makeManifest } from '@muster/core/files/manifest';
import { selectedFiles, buildSelection } from '@muster/core/files/selection';
import {
  add,
  collect,
  digestAt,
  never,
  noise,
  bundleOf,
  useStores,
} from '../testing/test-store.ts';

const stores = useStores();
const shared = { 'lib/big': noise(1, 700_000), 'lib/small': 'small', link: '-> lib' };

function overwrite(path: string, content: string, flag = 'r+'): void {
  fs.chmodSync(path, 0o644);
  fs.writeFileSync(path, content, { flag });
}

test.each(['send', 'verify'])(
  'after %s has found a rotten file, no bundle gets it',
  async (call) => {
    let store = stores.open();
    const [a, b] = [bundleOf({ ...shared, a: 'a' }), bundleOf({ other: shared['lib/big'] })];
    const [sound, later] = [bundleOf({ small: 'small' }), bundleOf({ ...shared, c: 'c' })];
    for (const bundle of [a, b, sound]) await add(store, bundle);
    let changes = 0;
    store.onChange(() => (changes += 1));
    overwrite(`${store.pathOf(a.digest)}/lib/big`, 'rot');
    const all = buildSelection(a.manifest, () => true);
    const found =
      call === 'send' ? collect(store.send(a.digest, all)) : store.verify(a.digest, never);
    const failure: unknown = await found.catch((error: unknown) => error);
    const mismatch = expect.objectContaining({ code: 'files-mismatch', path: 'lib/big' });
    expect([failure, changes]).toEqual([call === 'send' ? mismatch : undefined, 2]);

    await store.close();
    store = stores.open();
    expect(await store.list()).toEqual([sound.digest]);
    expect(await store.damaged()).toEqual([a.digest, b.digest].sort());
    expect(await store.manifest(a.digest)).toBeNull();
    await expect(collect(store.send(a.digest, all))).rejects.toMatchObject({ code: 'not-found' });
    await add(store, later);
    expect(later.asked).toEqual([['c', 'lib/big']]);

    // A mount holds on to a folder's inode, so a repair has to keep the folders.
    const inodes = (): number[] =>
      ['', '/lib', '/lib/small'].map((path) => fs.statSync(store.pathOf(a.digest) + path).ino);
    const before = inodes();
    for (const bundle of [a, b]) await add(store, bundle);
    expect([inodes(), a.asked.length, await store.damaged()]).toEqual([before, 1, []]);
    for (const { digest } of [a, b, later]) expect(digestAt(store.pathOf(digest))).toBe(digest);
  },
);

test('a repair asks for all rotten files at once, though a sender has met only the first', async () => {
  const [store, bundle] = [stores.open(), bundleOf(shared)];
  await add(store, bundle);
  for (const name of ['big', 'small']) overwrite(`${store.pathOf(bundle.digest)}/lib/${name}`, 'x');
  const first = buildSelection(bundle.manifest, ({ path }) => path === 'lib/big');
  await expect(collect(store.send(bundle.digest, first))).rejects.toThrow('"lib/big" differs');
  expect(selectedFiles(bundle.manifest, await store.missing(bundle.manifest))).toHaveLength(2);
  await Promise.all([add(store, bundle), add(store, bundle)]);
  expect(digestAt(store.pathOf(bundle.digest))).toBe(bundle.digest);
});

const outside = (): string => join(stores.folder(), 'outside');
const swap = (path: string, make: (path: string) => void): void => {
  fs.renameSync(path, outside());
  make(path);
};

test.each<[string, (top: string) => void]>([
  ['a file is gone', (top) => fs.rmSync(`${top}/lib/small`)],
  ['a file has grown', (top) => overwrite(`${top}/lib/small`, '!', 'a')],
  ['a link is gone', (top) => fs.rmSync(`${top}/link`)],
  ['the top is gone', (top) => fs.rmSync(top, { recursive: true })],
  ['the manifest has rotted', (top) => overwrite(`${top}/../manifest`, 'x')],
  ['a file is a folder', (top) => swap(`${top}/lib/small`, fs.mkdirSync)],
  ['a file is a link', (top) => swap(`${top}/lib/small`, (at) => fs.symlinkSync(outside(), at))],
  ['a folder is a link', (top) => swap(`${top}/lib`, (at) => fs.symlinkSync(outside(), at))],
])('a bundle in which %s is damaged, and is repaired', async (_, harm) => {
  const [store, bundle] = [stores.open(), bundleOf(shared)];
  await add(store, bundle);
  harm(store.pathOf(bundle.digest));
  const lookOutside = (): string | null => (fs.existsSync(outside()) ? digestAt(outside()) : null);
  const before = lookOutside();
  await store.verify(bundle.digest, never);
  expect([await store.list(), await store.damaged()]).toEqual([[], [bundle.digest]]);
  await add(store, bundle);
  expect([await store.list(), lookOutside()]).toEqual([[bundle.digest], before]);
  expect(digestAt(store.pathOf(bundle.digest))).toBe(bundle.digest);
});

test('a bundle is whole again, without any sender, once all its files can be read', async () => {
  const [store, bundle] = [stores.open(), bundleOf(shared)];
  await add(store, bundle);
  const path = `${store.pathOf(bundle.digest)}/lib/small`;
  overwrite(path, 'x');
  for (const _ of [1, 2]) await store.verify(bundle.digest, never);
  expect([await store.list(), await store.damaged()]).toEqual([[], [bundle.digest]]);
  overwrite(path, 'small');
  fs.chmodSync(path, 0o444);
  await store.verify(bundle.digest, never);
  expect([await store.list(), await store.damaged()]).toEqual([[bundle.digest], []]);
  expect(fs.readdirSync(`${store.pathOf(bundle.digest)}/..`).sort()).toEqual(['manifest', 'tree']);
});

test('a bundle that has lost all but its manifest is not whole after half a repair', async () => {
  const [store, bundle] = [stores.open(), bundleOf(shared)];
  await add(store, bundle);
  fs.rmSync(store.pathOf(bundle.digest), { recursive: true });
  const objects = join(stores.folder(), 'files/objects');
  const progress = (): void => fs.readdirSync(objects).forEach((n) => fs.rmSync(join(objects, n)));
  const repair = store.add(bundle.manifest, bundle.open, { signal: never, progress });
  await expect(repair).rejects.toMatchObject({ code: 'files-mismatch' });
  expect([await store.list(), await store.damaged()]).toEqual([[], [bundle.digest]]);
  await add(store, bundle);
  expect(digestAt(store.pathOf(bundle.digest))).toBe(bundle.digest);
});

test('an object of the wrong size is fetched again, and its bundles are marked', async () => {
  const [store, old, next] = [stores.open(), bundleOf({ a: 'text' }), bundleOf({ b: 'text' })];
  await add(store, old);
  overwrite(`${store.pathOf(old.digest)}/a`, '', 'w');
  await add(store, next);
  expect(digestAt(store.pathOf(next.digest))).toBe(next.digest);
  expect(await store.damaged()).toEqual([old.digest]);
  expect(await store.remove(old.digest, () => Promise.resolve(true))).toBe(true);
  expect(await store.damaged()).toEqual([]);
});

test('a rotten object is not copied to the other mode', async () => {
  const [store, old, next] = [stores.open(), bundleOf({ a: 'text' }), bundleOf({ 'a*': 'text' })];
  await add(store, old);
  overwrite(`${store.pathOf(old.digest)}/a`, 'n');
  await expect(add(store, next)).rejects.toMatchObject({ code: 'files-mismatch' });
  await add(store, next);
  expect([await store.list(), next.asked]).toEqual([[next.digest], [['a']]]);
});

test('a manifest with a wrong size gets no object, and harms no bundle', async () => {
  const [store, bundle] = [stores.open(), bundleOf({ a: 'text' })];
  await add(store, bundle);
  const manifest = makeManifest(
    bundle.manifest.entries.map((entry) => (entry.type === 'file' ? { ...entry, size: 3 } : entry)),
  );
  await expect(add(store, { ...bundle, manifest })).rejects.toMatchObject({
    code: 'files-mismatch',
  });
  expect([await store.list(), await store.damaged()]).toEqual([[bundle.digest], []]);
});

test('a bundle that is removed while it is sent counts as not found', async () => {
  const [store, bundle] = [stores.open(), bundleOf({ a: noise(1, 20_000_000) })];
  await add(store, bundle);
  const all = buildSelection(bundle.manifest, () => true);
  const chunks = store.send(bundle.digest, all)[Symbol.asyncIterator]();
  await chunks.next();
  await store.remove(bundle.digest, () => Promise.resolve(true));
  const rest = collect({ [Symbol.asyncIterator]: () => chunks });
  await expect(rest).rejects.toMatchObject({ code: 'not-found' });
  expect(selectedFiles(bundle.manifest, await store.missing(bundle.manifest))).toEqual([]);
});
