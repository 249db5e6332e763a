import { createHash } from 'node:crypto';
import { gzipSync } from 'node:zlib';
import { makeManifest } from '@muster/core/files/manifest';
import type { FileEntry, Manifest, ManifestEntry } from '@muster/core/files/manifest';
import { selectedFiles } from '@muster/core/files/selection';
import { gzipFileStream } from '@muster/files/stream/pack';
import { changedBundlePairs } from '@muster/deploy/projects/plan-files';
import { bundleChangeLines } from './change-lines.ts';
import { readBundleChanges } from './read-changes.ts';
import type { PlanBundleSources } from './read-changes.ts';

/** By path. `-> TARGET` is a link, `#!…` is executable, and a path that ends with `/` is a folder. */
type Contents = Readonly<Record<string, string>>;

function bundleOf(contents: Contents): { manifest: Manifest; read: (file: FileEntry) => Buffer[] } {
  const entries = Object.entries(contents).map(([path, text]): ManifestEntry => {
    if (path.endsWith('/')) return { type: 'folder', path: path.slice(0, -1) };
    if (text.startsWith('-> ')) return { type: 'link', path, target: text.slice(3) };
    const sha256 = createHash('sha256').update(text).digest('hex');
    const size = Buffer.byteLength(text);
    return { type: 'file', path, size, sha256, isExecutable: text.startsWith('#!') };
  });
  if (!('' in contents)) entries.push({ type: 'folder', path: '' });
  return {
    manifest: makeManifest(entries),
    read: ({ path }) => [Buffer.from(contents[path] ?? '')],
  };
}

async function lines(
  before: Contents | null,
  after: Contents,
  { isFull = false, ...faults }: Partial<PlanBundleSources['cluster']> & { isFull?: boolean } = {},
): Promise<string[]> {
  const [older, newer] = [bundleOf(before ?? {}), bundleOf(after)];
  const pair = {
    place: '/opt',
    before: before && older.manifest.digest,
    after: newer.manifest.digest,
  };
  const changes = await readBundleChanges([pair, pair], {
    local: new Map([[pair.after, { ...newer, label: 'dist' }]]),
    cluster: {
      bundleManifest: async () => older.manifest,
      readBundle: async function* (_, selection) {
        yield* gzipFileStream(selectedFiles(older.manifest, selection), older.read);
      },
      ...faults,
    },
    signal: new AbortController().signal,
  });
  return changes.flatMap((change) => bundleChangeLines(change, isFull));
}

const numbered = (count: number, text: string): string[] =>
  Array.from({ length: count }, (_, i) => `${text}${String(i).padStart(4, '0')}`);

test('a folder is shown with counts, names, and the diffs of its text files', async () => {
  const common = { 'bin/': '', same: 's', 'kept/': '' };
  const before = {
    ...common,
    'bin/web': '\0a',
    conf: 'a\nb\nc\n',
    old: '',
    run: 'x\n',
    to: '-> a',
  };
  const after = { ...common, 'bin/web': '\0bb', conf: 'A\nb\nc\nd\n', run: '#!\n', to: '-> b' };
  expect(await lines(before, { ...after, 'kept/new': 'n', 'empty/': '' })).toEqual([
    '/opt  (dist): 4 changed, 2 new, 1 removed, 1 the same',
    '  ~ bin/web  3B',
    '  ~ conf  8B',
    '      @@ line 1',
    '      - a',
    '      + A',
    '      @@ line 4',
    '      + d',
    '  ~ run  3B, now executable',
    '      - x',
    '      + #!',
    '  ~ to  -> b',
    '  + empty/',
    '  + kept/new  1B',
    '  - old',
  ]);
});

test('a bundle of one file is shown as its diff', async () => {
  expect(await lines({ '': 'a: 1\nworkers: 2\n' }, { '': 'a: 1\nworkers: 4\n' })).toEqual([
    '/opt  (dist)',
    '  - workers: 2',
    '  + workers: 4',
  ]);
});

test.each([
  ['larger than 64K', 'a'.repeat(65 * 1024), '65K'],
  ['changed all over', numbered(1024, 'new').join('\n'), '8K'],
])('a file that is %s has no diff', async (_, text, size) => {
  expect(await lines({ '': 'old\n' }, { '': text })).toEqual([`/opt  (dist): changed, ${size}`]);
});

test('lists, diffs and lines are shortened, unless all is asked for', async () => {
  const many = Object.fromEntries(numbered(30, 'f').map((name) => [name, '']));
  const long = 'x'.repeat(500);
  const before = { a: `${long}1\n`, b: '' };
  const after = { ...many, a: `${long}2\n`, b: `${numbered(25, 'l').join('\n')}\n` };
  const short = await lines(before, after);
  expect(short).toEqual(
    expect.arrayContaining([`      + …${'x'.repeat(20)}2`, '      … and 5 more lines']),
  );
  expect(short.slice(-2)).toEqual(['  + f0017  0B', '  … and 12 more files']);
  expect(await lines(before, after, { isFull: true })).toHaveLength(1 + 32 + 2 + 25);
});

test('names and contents reach the terminal without control characters', async () => {
  const shown = await lines(
    { 'a\x1b[2J': '1\n' },
    { 'a\x1b[2J': '\x1b]0;\r\u202e\n', 'b\n': '-> \x07' },
  );
  expect(shown).toHaveLength(5);
  expect(shown.join('')).not.toMatch(/[\p{Cc}\p{Cf}]/u);
});

test('a new bundle is only counted', async () => {
  expect(await lines(null, { a: 'x'.repeat(2048), b: '' })).toEqual(['/opt  (dist): 2 files, 2K']);
});

test('there is less detail if the cluster does not give the old bundle, or gives wrong bytes', async () => {
  const bundles = [{ a: '1\n' }, { a: '2\n' }] as const;
  const refuse = (): Promise<never> => Promise.reject(new Error('403'));
  expect(await lines(...bundles, { bundleManifest: refuse })).toEqual([
    expect.stringMatching(/^\/opt {2}\(dist\): upload \w{8} -> \w{8}, with 1 file, 2B$/),
  ]);
  const withoutDiff = ['/opt  (dist): 1 changed', '  ~ a  2B'];
  const fail = async function* (): AsyncGenerator<Uint8Array> {
    yield await refuse();
  };
  expect(await lines(...bundles, { readBundle: fail })).toEqual(withoutDiff);
  const lie = async function* (): AsyncGenerator<Uint8Array> {
    yield gzipSync('3\n');
  };
  expect(await lines(...bundles, { readBundle: lie })).toEqual(withoutDiff);
});

test('only the places whose bundle changes are pairs', () => {
  const [a, b] = ['a'.repeat(64), 'b'.repeat(64)];
  const before = [`sha256:${a}:/same`, `sha256:${a}:/x:arch=arm64`, `sha256:${a}:./gone`];
  const after = [`sha256:${b}:/new`, `sha256:${b}:/x:arch=arm64`, `sha256:${a}:/same`];
  expect(changedBundlePairs([{ section: 'X-Files', before, after }])).toEqual([
    { place: '/new', before: null, after: b },
    { place: '/x:arch=arm64', before: a, after: b },
    { place: './gone', before: a, after: null },
  ]);
});
