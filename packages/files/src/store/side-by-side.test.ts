import { readdirSync, statfsSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { makeManifest } from '@muster/core/files/manifest';
import type { Manifest } from '@muster/core/files/manifest';
import type { BundleStore } from '@muster/core/interfaces/bundle-store';
import { add, digestAt, gate, bundleOf, useStores } from '../testing/test-store.ts';

const stores = useStores();
const yes = (): Promise<boolean> => Promise.resolve(true);

/** Begins an add whose sender delivers `first`, and `rest` only when it is resumed. */
async function stalledAdd(store: BundleStore, manifest: Manifest, first: string, rest = '') {
  const [stalled, resumed, abort] = [gate(), gate(), new AbortController()];
  const whole = gzipSync(first + rest, { level: 0 });
  // The trailer of gzip has 8 bytes.
  const cut = whole.length - 8 - rest.length;
  async function* chunks(): AsyncGenerator<Uint8Array> {
    yield whole.subarray(0, cut);
    stalled.open();
    await resumed.opened;
    yield whole.subarray(cut);
  }
  const done = store.add(manifest, async (selection) => ({ selection, chunks: chunks() }), abort);
  await Promise.race([stalled.opened, done]);
  return { done, resume: resumed.open, abort: () => abort.abort(new Error('given up')) };
}

test('a stalled sender holds up no removal and no other add, and prune spares its files', async () => {
  const [store, old] = [stores.open(), bundleOf({ old: 'old' })];
  const bundle = bundleOf({ a: 'first', b: 'second', 'c*': 'old' });
  await add(store, old);
  const { done, resume } = await stalledAdd(store, bundle.manifest, 'firstsec', 'ond');
  expect(await store.remove(old.digest, yes)).toBe(true);
  await store.prune(0);
  await add(store, bundleOf({ other: 'other' }));
  resume();
  await done;
  expect(digestAt(store.pathOf(bundle.digest))).toBe(bundle.digest);
});

test.each(['abort', 'close'])('%s ends a stalled add, and its whole files stay', async (how) => {
  const [store, bundle] = [stores.open(), bundleOf({ a: 'first', b: 'second' })];
  const { done, abort } = await stalledAdd(store, bundle.manifest, 'firstsec', 'ond');
  const failure = done.catch((error: unknown) => error);
  if (how === 'abort') abort();
  else await store.close();
  expect(await failure).toMatchObject(
    how === 'abort' ? { message: 'given up' } : { name: 'AbortError' },
  );
  expect(readdirSync(join(stores.folder(), 'files/incoming'))).toEqual([]);
  await add(stores.open(), bundle);
  expect(bundle.asked).toEqual([['b']]);
});

test('no bundle is added during a removal, and the removed one can come back', async () => {
  const [store, old, bundle] = [stores.open(), bundleOf({ old: 'old' }), bundleOf({ a: 'new' })];
  await add(store, old);
  const arriving = await stalledAdd(store, bundle.manifest, 'ne', 'w');
  const [asked, answered] = [gate(), gate()];
  const order: string[] = [];
  const removal = store.remove(old.digest, async () => {
    asked.open();
    await answered.opened;
    return true;
  });
  await asked.opened;
  const again = add(store, old).then(() => order.push('added again'));
  arriving.resume();
  // Another store does the same work meanwhile, so this one has had the time for it.
  await add(stores.open('other'), bundle);
  expect([await store.list(), order]).toEqual([[old.digest], []]);
  answered.open();
  await Promise.all([removal, again, arriving.done]);
  expect(await store.list()).toEqual([old.digest, bundle.digest].sort());
});

describe('the reserve', () => {
  const gib = 1024 ** 3;
  const leaving = (bytes: number) => (): number => {
    const { bavail, bsize } = statfsSync(stores.folder());
    return bavail * bsize - bytes;
  };
  const large = (digit: string): Manifest =>
    makeManifest([
      { type: 'file', path: '', size: 2 * gib, sha256: digit.repeat(64), isExecutable: false },
    ]);

  test('is checked before the stream is opened', async () => {
    const [store, bundle] = [stores.open('files', leaving(-gib)), bundleOf({ a: 'a' })];
    await expect(add(store, bundle)).rejects.toMatchObject({ code: 'files-no-space' });
    expect(bundle.asked).toEqual([]);
  });

  test('counts what other transfers are going to write', async () => {
    const store = stores.open('files', leaving(3 * gib));
    const first = await stalledAdd(store, large('a'), 'a');
    await expect(stalledAdd(store, large('b'), 'b')).rejects.toThrow('the files need 2.1G');
    first.abort();
    await expect(first.done).rejects.toThrow('given up');
    const second = await stalledAdd(store, large('b'), 'b');
    second.abort();
    await expect(second.done).rejects.toThrow('given up');
  });

  test('is checked again while others fill the disk', async () => {
    let reserve = 0;
    const store = stores.open('files', () => reserve);
    const bundle = bundleOf({ a: Buffer.alloc(20 << 20) });
    const open: typeof bundle.open = (selection) => {
      reserve = Number.MAX_SAFE_INTEGER;
      return bundle.open(selection);
    };
    await expect(add(store, { ...bundle, open })).rejects.toMatchObject({ code: 'files-no-space' });
    expect(readdirSync(join(stores.folder(), 'files/incoming'))).toEqual([]);
  });
});
