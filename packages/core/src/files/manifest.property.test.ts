import { createHash } from 'node:crypto';
import { posix } from 'node:path';
import * as fc from 'fast-check';
import { InvalidInputError } from '../runtime/errors.ts';
import { comparePaths, makeManifest, parseManifest, bundleLimits } from './manifest.ts';
import type { Manifest, ManifestEntry } from './manifest.ts';
import { selectedFiles, buildSelection } from './selection.ts';

const sha256 = 'a'.repeat(64);
const folder = (path: string): ManifestEntry => ({ type: 'folder', path });
const link = (path: string, target: string): ManifestEntry => ({ type: 'link', path, target });
const file = (path: string, size = 1, isExecutable = false): ManifestEntry => ({
  type: 'file',
  path,
  size,
  sha256,
  isExecutable,
});
const read = (bytes: Uint8Array): Manifest =>
  parseManifest(bytes, createHash('sha256').update(bytes).digest('hex'));

const texts = fc.string({
  unit: fc.constantFrom(...Array.from('ab.- "\\\n\u2028é\uffff😀😁')),
  maxLength: 3,
});
const names = texts.filter((name) => !['', '.', '..'].includes(name));
const bundles = fc.array(fc.tuple(names, fc.nat(), fc.nat(3), fc.nat(1e6))).map((picks) => {
  const entries = new Map([['', folder('')]]);
  for (const [name, parent, kind, size] of picks) {
    const folders = [...entries.values()].filter(({ type }) => type === 'folder');
    const path = posix.join(folders[parent % folders.length]?.path ?? '', name);
    const entry = [folder(path), link(path, name)][kind] ?? file(path, size, kind === 3);
    if (!entries.has(path)) entries.set(path, entry);
  }
  return [...entries.values()];
});

test('paths are ordered by their bytes', async () => {
  const property = fc.property(texts, texts, (a, b) => {
    expect(Math.sign(comparePaths(a, b))).toBe(Buffer.compare(Buffer.from(a), Buffer.from(b)));
  });
  await fc.assert(property, { numRuns: 2_000 });
});

test('a manifest is read as it was made, in whatever order its entries came', async () => {
  const property = fc.property(bundles, (entries) => {
    const manifest = makeManifest(entries);
    expect(read(manifest.encoded)).toEqual(manifest);
    expect(new Set(manifest.entries)).toEqual(new Set(entries));
    expect(makeManifest(entries.toReversed()).digest).toBe(manifest.digest);
    const isOdd = (entry: ManifestEntry): boolean => entry.type === 'file' && entry.size % 2 === 1;
    const selected = selectedFiles(manifest, buildSelection(manifest, isOdd));
    expect(selected).toEqual(manifest.entries.filter(isOdd));
  });
  await fc.assert(property);
});

test('a mutated manifest is refused, or is the only form of a bundle that stays inside', async () => {
  const pieces = [
    '',
    '/',
    '../',
    '/..',
    '.',
    '"',
    'l',
    'd',
    ' ',
    '-',
    '\n',
    '\\u0000',
    '\\ud800',
    '\xff',
  ];
  const edits = fc.array(fc.tuple(fc.nat(), fc.nat(2), fc.constantFrom(...pieces)), {
    minLength: 1,
    maxLength: 2,
  });
  let accepted = 0;
  const property = fc.property(bundles, edits, (entries, changes) => {
    let text = Buffer.from(makeManifest(entries).encoded).toString('latin1');
    for (const [place, cut, piece] of changes) {
      const at = place % text.length;
      text = text.slice(0, at) + piece + text.slice(at + cut);
    }
    let manifest: Manifest;
    try {
      manifest = read(Buffer.from(text, 'latin1'));
    } catch (error) {
      if (error instanceof InvalidInputError) return;
      throw error;
    }
    accepted += 1;
    expect(Buffer.from(makeManifest(manifest.entries).encoded).toString('latin1')).toBe(text);
    const types = new Map(
      manifest.entries.map(({ path, type }) => [posix.resolve('/top', path), type]),
    );
    expect(types.size).toBe(manifest.entries.length);
    for (const { path } of manifest.entries.slice(1)) {
      expect(posix.resolve('/top', path)).toBe(`/top/${path}`);
      expect([types.get(posix.dirname(`/top/${path}`)), path.includes('\0')]).toEqual([
        'folder',
        false,
      ]);
    }
  });
  await fc.assert(property, { numRuns: 3_000 });
  expect(accepted).toBeGreaterThan(30);
});

test.each<[string, ManifestEntry[]]>([
  ['".." is not a valid path', [file('..')]],
  ['"/a" is not a valid path', [file('/a')]],
  ['"a/" is not a valid path', [folder('a'), file('a/')]],
  ['"a" is there twice', [link('a', '/etc'), folder('a')]],
  ['"a/b" is not in a folder of the upload', [link('a', '/etc'), file('a/b')]],
  ['"a" is a link to "../b", outside of it', [link('a', '../b')]],
  ['"a" is a link without a valid target', [link('a', '')]],
  ['"a" has no valid size and checksum', [file('a', 0.5)]],
  ['has a name of more than 255 bytes', [file('é'.repeat(128))]],
  ['more than 16G in all', [file('a', bundleLimits.bytes), file('b')]],
])('refused: %s', (problem, entries) => {
  expect(() => makeManifest([folder(''), ...entries])).toThrow(problem);
});

test('a manifest with another digest, and a selection of another manifest, are refused', () => {
  const manifest = makeManifest([folder(''), file('a')]);
  expect(() => parseManifest(manifest.encoded, sha256)).toThrow('does not have the digest');
  for (const bytes of [[], [1], [4], [2, 0]]) {
    expect(() => selectedFiles(manifest, Uint8Array.from(bytes))).toThrow('does not fit');
  }
});
