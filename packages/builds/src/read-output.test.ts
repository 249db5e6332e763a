import { hash } from 'node:crypto';
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { gzipSync } from 'node:zlib';
import { makeManifest } from '@muster/core/files/manifest';
import type { ManifestEntry } from '@muster/core/files/manifest';
import { readOutputManifest } from './read-output.ts';

const top = 'd 755 0 \0\0';
const sum = 'a'.repeat(64);

function read(gzipped: Buffer) {
  const channel = {
    request: async () => ['data', String(gzipped.length)],
    async *data() {
      yield gzipped;
    },
  };
  return readOutputManifest(channel, { path: 'dist', label: '../dist' }, '/cache');
}

/** Returns the listing of many files in no order, and their entries. */
function listingOf(count: number) {
  const paths = Array.from({ length: count }, (_, i) => `${hash('md5', String(i))}-é.js`);
  const listing = [
    top,
    ...paths.map((path) => `f 644 1 ${path}\0\0`),
    '\0',
    ...paths.map((path) => `${sum}  ./${path}\0`),
  ];
  const files = paths.map((path): ManifestEntry => ({
    type: 'file',
    path,
    size: 1,
    sha256: sum,
    isExecutable: false,
  }));
  const { digest } = makeManifest([{ type: 'folder', path: '' }, ...files]);
  return { gzipped: gzipSync(listing.join(''), { level: 1 }), digest };
}

test('a listing of many pieces gets the digest that makeManifest gives', async () => {
  const { gzipped, digest } = listingOf(9000);
  expect((await read(gzipped)).digest).toBe(digest);
});

test.each([
  ['a path that leaves the output', `${top}f 644 1 ../a\0\0\0${sum}  ./../a\0`, 'cannot be stored'],
  [
    'a file below a link',
    `${top}l 777 1 a\0/etc\0f 644 1 a/b\0\0\0${sum}  ./a/b\0`,
    'not in a folder',
  ],
  ['a file without a checksum', `${top}f 644 1 a\0\0\0`, 'no valid size and checksum'],
  ['a link into the cache', `${top}l 777 1 a\0/cache/b\0\0`, 'which only the build has'],
  ['a repeated entry', top.repeat(2), 'is damaged'],
  ['a checksum without a file', `${top}\0${sum}  ./a\0`, 'is damaged'],
  ['a flood of empty words', '\0'.repeat(2 ** 20), 'is damaged'],
  ['an endless word', 'x'.repeat(2 ** 20), 'too long'],
])('a listing with %s is refused', async (_, listing, message) => {
  await expect(read(gzipSync(listing))).rejects.toThrow(message);
});

test('a listing that is not in gzip is refused', async () => {
  await expect(read(Buffer.from(top))).rejects.toThrow('is damaged');
});

test('[nightly] too many entries are refused', async () => {
  const folders = Array.from({ length: 200_001 }, (_, i) => `d 755 0 ${i}\0\0`);
  await expect(read(gzipSync(folders.join('')))).rejects.toThrow('more than 200000 entries');
});

test('[nightly] 190,000 files are read in many turns of the event loop', async () => {
  const { gzipped, digest } = listingOf(190_000);
  const delay = monitorEventLoopDelay();
  delay.enable();
  const beganAt = performance.now();
  expect((await read(gzipped)).digest).toBe(digest);
  delay.disable();
  expect(delay.count).toBeGreaterThan(10);
  expect(delay.max / 1e6).toBeLessThan((performance.now() - beganAt) / 2);
});
