import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { createHash } from 'node:crypto';
import { join } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import * as fc from 'fast-check';
import { parseManifest } from '@muster/core/files/manifest';
import type { Manifest } from '@muster/core/files/manifest';
import { selectedFiles, buildSelection } from '@muster/core/files/selection';
import type { BundleStore } from '@muster/core/interfaces/bundle-store';
import { InvalidInputError } from '@muster/core/runtime/errors';
import { gzipFileStream } from '../stream/pack.ts';
import { add, chunksOf, collect, digestAt, never, noise } from '../testing/test-store.ts';
import { bundleOf, useStores } from '../testing/test-store.ts';
import type { TestBundle } from '../testing/test-store.ts';

const stores = useStores();
const yes = (): Promise<boolean> => Promise.resolve(true);

const sizes = fc.oneof(
  { weight: 8, arbitrary: fc.nat(40) },
  { weight: 1, arbitrary: fc.constantFrom(131_072, 262_143, 262_144, 524_289) },
);
const bundles = fc
  .array(fc.tuple(sizes, fc.nat(2), fc.boolean()), { minLength: 1, maxLength: 6 })
  .map((files) =>
    bundleOf(
      Object.fromEntries(
        files.map(([size, seed, isExecutable], i) => [
          `${i}${isExecutable ? '*' : ''}`,
          noise(seed, size),
        ]),
      ),
    ),
  );
const cuts = fc.array(fc.nat(), { maxLength: 5 });

const everything = ({ manifest }: TestBundle) => buildSelection(manifest, () => true);
const streamOf = async (bundle: TestBundle) =>
  collect((await bundle.open(everything(bundle))).chunks);

function addFrom(store: BundleStore, bundle: TestBundle, chunks: AsyncIterable<Uint8Array>) {
  return add(store, { ...bundle, open: async () => ({ selection: everything(bundle), chunks }) });
}

function cut(bytes: Buffer, places: readonly number[]): AsyncIterable<Uint8Array> {
  const ends = [...places.map((at) => at % (bytes.length + 1)), bytes.length].sort((a, b) => a - b);
  return chunksOf(...ends.map((end, i) => bytes.subarray(ends[i - 1] ?? 0, end)));
}

async function empty(store: BundleStore): Promise<void> {
  for (const digest of await store.list()) await store.remove(digest, yes);
  await store.prune(0);
}

test('a stream gives its bundle however it is cut, and the store sends the same', async () => {
  const store = stores.open();
  const property = fc.property(bundles, cuts, async (bundle, places) => {
    await empty(store);
    const stream = await streamOf(bundle);
    await addFrom(store, bundle, cut(stream, places));
    expect(digestAt(store.pathOf(bundle.digest))).toBe(bundle.digest);
    const sent = await collect(store.send(bundle.digest, everything(bundle)));
    expect(gunzipSync(sent).equals(gunzipSync(stream))).toBe(true);
  });
  await fc.assert(property, { numRuns: 25 });
}, 120_000);

const harms: Record<string, (bytes: Buffer, at: number) => Buffer> = {
  shorter: (bytes, at) => bytes.subarray(0, at % bytes.length),
  longer: (bytes, at) => Buffer.concat([bytes, Buffer.alloc(1 + (at % 9), at % 2)]),
  changed: (bytes, at) => {
    const copy = Buffer.from(bytes);
    // Bytes 3 to 9 of gzip's header are only information.
    const place =
      bytes[0] === 0x1f ? bytes.length - 1 - (at % (bytes.length - 10)) : at % bytes.length;
    copy.writeUInt8(copy.readUInt8(place) ^ 0xff, place);
    return copy;
  },
};

test('a stream that is shorter, longer or changed gives no bundle, and no wrong object', async () => {
  const store = stores.open();
  const harm = fc.tuple(fc.constantFrom(...Object.entries(harms)), fc.nat(), fc.boolean());
  const property = fc.property(
    bundles,
    harm,
    cuts,
    async (bundle, [[, spoil], at, isInside], places) => {
      fc.pre(bundle.manifest.bytes > 10);
      await empty(store);
      const good = await streamOf(bundle);
      const bad = isInside ? gzipSync(spoil(gunzipSync(good), at)) : spoil(good, at);
      const adding = addFrom(store, bundle, cut(bad, places));
      await expect(adding).rejects.toMatchObject({ code: 'files-mismatch' });
      expect([await store.list(), readdirSync(join(stores.folder(), 'files/incoming'))]).toEqual([
        [],
        [],
      ]);
      await add(store, bundle);
      expect(digestAt(store.pathOf(bundle.digest))).toBe(bundle.digest);
    },
  );
  await fc.assert(property, { numRuns: 50 });
}, 120_000);

test.each([
  ['content', gzipSync(Buffer.alloc(1 << 20))],
  ['empty members', Buffer.concat(Array<Buffer>(1_000).fill(gzipSync('')))],
  ['zeros', Buffer.alloc(1_000)],
])('a stream with endless %s is refused early', async (_, more) => {
  let [count, isClosed] = [0, false];
  async function* endless(): AsyncGenerator<Uint8Array> {
    try {
      yield gzipSync('text');
      for (; count < 100; count += 1) yield more;
    } finally {
      isClosed = true;
    }
  }
  const adding = addFrom(stores.open(), bundleOf({ a: 'text' }), endless());
  await expect(adding).rejects.toThrow('it is longer than its manifest says');
  expect([count < 5, isClosed]).toEqual([true, true]);
});

test('a stream that lacks a file is refused, and a failed source keeps its error', async () => {
  const [store, bundle] = [stores.open(), bundleOf({ a: 'a', b: 'b', c: 'c' })];
  const onlyA = buildSelection(bundle.manifest, ({ path }) => path === 'a');
  await expect(add(store, { ...bundle, open: () => bundle.open(onlyA) })).rejects.toThrow(
    'lacks "b"',
  );
  async function* failing(): AsyncGenerator<Uint8Array> {
    yield gzipSync('abc', { level: 0 }).subarray(0, -9);
    throw new Error('cable cut');
  }
  await expect(addFrom(store, bundle, failing())).rejects.toThrow('cable cut');
  await add(store, bundle);
  expect(bundle.asked.at(-1)).toEqual(['c']);
});

test.each(['tex', 'texts', 'test'])('packFiles refuses %j for "text"', async (content) => {
  const bundle = bundleOf({ a: 'text' });
  const chunks = gzipFileStream(selectedFiles(bundle.manifest, everything(bundle)), () => [
    Buffer.from(content),
  ]);
  await expect(collect(chunks)).rejects.toMatchObject({ code: 'files-mismatch', path: 'a' });
});

test('no generated manifest writes outside its bundle', async () => {
  // The store lies deep enough for each generated `..` to stay in the test's folder.
  const deep = 'outside/1/2/3/4/5/6';
  const [store, outside] = [stores.open(`${deep}/files`), join(stores.folder(), 'outside')];
  mkdirSync(join(stores.folder(), deep), { recursive: true });
  writeFileSync(join(outside, 'a'), 'untouched');
  const withoutStore = (): string[] =>
    readdirSync(outside, { recursive: true, encoding: 'utf8' }).filter(
      (path) => !path.includes('/files'),
    );
  const before = [withoutStore(), digestAt(join(outside, 'a'))];
  const names = fc.constantFrom(
    'a',
    'a',
    'a',
    'b',
    'b',
    '..',
    '.',
    '',
    '\n',
    'manifest',
    'a\0',
    '\\',
  );
  const paths = fc.array(names, { minLength: 1, maxLength: 3 }).map((parts) => parts.join('/'));
  const targets = fc.oneof(paths, fc.constantFrom(outside, `${outside}/a`, '../..'));
  const x = createHash('sha256').update('x').digest('hex');
  const lines = fc.oneof(
    fc.tuple(fc.constant('d'), paths),
    fc.tuple(fc.constant('l'), paths, targets),
    fc.tuple(fc.constantFrom('f', 'x'), paths, fc.constant(1), fc.constantFrom(x, x, x, '../../a')),
  );
  let accepted = 0;
  const property = fc.property(fc.array(lines, { minLength: 2, maxLength: 4 }), async (rows) => {
    const sorted = [['d', ''], ...rows.toSorted((a, b) => (a[1] < b[1] ? -1 : 1))];
    const manifest = parsed(
      `muster tree 1\n${sorted.map((row) => `${JSON.stringify(row)}\n`).join('')}`,
    );
    if (manifest === null) return;
    accepted += 1;
    const open: TestBundle['open'] = async (selection) => ({
      selection,
      chunks: gzipFileStream(selectedFiles(manifest, selection), () => [Buffer.from('x')]),
    });
    await store.add(manifest, open, { signal: never });
    expect(digestAt(store.pathOf(manifest.digest))).toBe(manifest.digest);
    expect(readdirSync(`${store.pathOf(manifest.digest)}/..`)).toEqual(['manifest', 'tree']);
    await store.remove(manifest.digest, yes);
    expect([withoutStore(), digestAt(join(outside, 'a'))]).toEqual(before);
  });
  await fc.assert(property, { numRuns: 4_000 });
  expect(accepted).toBeGreaterThan(20);
}, 120_000);

function parsed(text: string): Manifest | null {
  try {
    return parseManifest(Buffer.from(text), createHash('sha256').update(text).digest('hex'));
  } catch (error) {
    if (error instanceof InvalidInputError) return null;
    throw error;
  }
}
