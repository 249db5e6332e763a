import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { makeManifest } from '@muster/core/files/manifest';
import type { Digest } from '@muster/core/model/bundle';
import type { BundlesBody } from '@muster/protocol/bodies';
import { ManifestCache } from './manifest-cache.ts';

const manifestOf = (size: number) =>
  makeManifest([{ type: 'file', path: '', size, sha256: '0'.repeat(64), isExecutable: false }]);
const [one, two] = [manifestOf(1), manifestOf(2)];

let home: string;
let calls: string[];
let check: (digests: readonly Digest[]) => BundlesBody;

function listOf(digests: readonly Digest[], needsUpload = false): BundlesBody {
  const fields = { bytes: 1, files: 1, isSafe: true, downloads: [], keepers: [], machines: 1 };
  const trees = digests.map((digest) => ({ ...fields, digest, needsUpload, usedBy: [] }));
  return { revision: 1, keepers: [], trees };
}

function openCache(): ManifestCache {
  const client = {
    bundleManifest: async (digest: Digest) => {
      calls.push('download');
      return digest === one.digest ? one : two;
    },
    checkBundles: async (digests: readonly Digest[]) => {
      calls.push('check');
      return check(digests);
    },
  };
  return new ManifestCache(client, { HOME: home });
}

const folder = (): string => path.join(home, '.cache/muster/manifests');

beforeEach(() => {
  home = mkdtempSync(path.join(tmpdir(), 'manifests-'));
  calls = [];
  check = (digests) => ({ ...listOf(digests), isChecked: true });
});
afterEach(() => rmSync(home, { recursive: true }));

test('a later command downloads nothing, and has its manifests confirmed together', async () => {
  for (const cache of [openCache(), openCache()]) {
    for (const { digest } of [one, two])
      expect((await cache.get(digest, [one.digest, two.digest])).digest).toBe(digest);
  }
  expect(calls).toEqual(['download', 'download', 'check']);
});

test.each<[string, typeof check]>([
  ['does not show the bundle', () => ({ ...listOf([]), isChecked: true })],
  ['has lost it', (digests) => ({ ...listOf(digests, true), isChecked: true })],
  [
    'refuses the caller',
    () => {
      throw new Error('forbidden');
    },
  ],
])('the cache does not answer if the cluster %s', async (_, answer) => {
  check = answer;
  openCache().add(one);
  await openCache().get(one.digest, []);
  expect(calls).toEqual(['check', 'download']);
});

test('a damaged file is replaced', async () => {
  openCache().add(one);
  writeFileSync(path.join(folder(), one.digest), two.encoded);
  for (let i = 0; i < 2; i += 1)
    expect((await openCache().get(one.digest, [])).digest).toBe(one.digest);
  expect(calls).toEqual(['download', 'check']);
});

test('a folder that cannot be made is harmless', async () => {
  writeFileSync(path.join(home, '.cache'), '');
  expect(await openCache().get(one.digest, [])).toBe(one);
});

test('the number of files is bounded', () => {
  const cache = openCache();
  for (let size = 0; size < 205; size += 1) cache.add(manifestOf(size));
  expect(readdirSync(folder())).toHaveLength(200);
});
