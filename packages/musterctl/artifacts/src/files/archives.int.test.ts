// needs: git
import { execFileSync, spawnSync } from 'node:child_process';
import {
  chmodSync,
  existsSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { gzipSync } from 'node:zlib';
import * as fc from 'fast-check';
import { Header } from 'tar/core/raw';
import type { HeaderData } from 'tar/core/raw';
import { commitSourceLocator } from '@muster/deploy/sync/commit-listing';
import { Git } from '@muster/deploy/sync/git';
import { fetchCommit, resolveRemoteHead } from '@muster/deploy/sync/source';
import { namesIn, quietTerminal, readSource } from '../testing/read-source.ts';
import { writeFiles } from '@muster/project-files/testing/write-files';
import { listTarArchive } from '@muster/files/sources/archive-listing';
import type { FileSourceLocator } from '@muster/files/sources/listing';
import { FileSourceError } from './local-bundle.ts';
import type { LocalBundle } from './local-bundle.ts';
import { SpoolFile } from '@muster/files/sources/spool';
import { TransferProgress } from '@muster/cli-base/output/transfer-progress';

let root: string;
beforeEach(() => {
  root = mkdtempSync(path.join(tmpdir(), 'muster-archives-'));
});
afterEach(() => rmSync(root, { recursive: true }));

const at = (name: string): string => path.join(root, name);
const run = (command: string, ...args: string[]): Buffer =>
  execFileSync(command, args, { cwd: root, env: { PATH: process.env['PATH'] }, stdio: 'pipe' });

function clear(...names: string[]): void {
  for (const name of names) {
    rmSync(at(name), { recursive: true, force: true });
    mkdirSync(at(name));
  }
}

function unpack(archive: Uint8Array, folder = ''): Promise<LocalBundle> {
  writeFileSync(at('a.tar'), archive);
  return readSource(root, 'a.tar', { unpack: folder });
}

type Member = HeaderData & { readonly content?: string };

function headerOf(data: HeaderData): Buffer {
  const block = Buffer.alloc(512);
  new Header({ type: 'File', mode: 0o644, size: 0, mtime: new Date(1e12), ...data }).encode(block);
  return block;
}

function archiveOf(...members: Member[]): Buffer {
  const blocks = members.flatMap(({ content = '', ...data }) => {
    const body = Buffer.alloc(Math.ceil(Buffer.byteLength(content) / 512) * 512);
    return [headerOf({ size: body.write(content), ...data }), body];
  });
  return Buffer.concat([...blocks, Buffer.alloc(1024)]);
}

async function commitOf(folder: string): Promise<FileSourceLocator> {
  const git = ['-C', folder, '-c', 'user.name=test', '-c', 'user.email=test@example.org'];
  for (const args of [['init'], ['add', '-A'], ['commit', '-m', 'files']])
    run('git', ...git, ...args);
  clear('bare');
  const reader = new Git(at('bare'), new AbortController().signal);
  const source = { url: at(folder) };
  const { tree } = await fetchCommit(reader, source, await resolveRemoteHead(reader, source));
  return commitSourceLocator(tree, reader, false);
}

async function contentsOf({ manifest, read }: LocalBundle): Promise<string[]> {
  const contents = [];
  for (const entry of manifest.entries.filter((each) => each.type === 'file')) {
    const pieces = [];
    for await (const piece of read(entry)) pieces.push(piece);
    contents.push(Buffer.concat(pieces).toString('hex'));
  }
  return contents;
}

const names = fc.constantFrom('a', 'b.log', 'ü ö', '-x', 'c\\d', '"', '😀', 'é'.repeat(110), 'a.b');
const generatedFile = fc.record({
  folders: fc.array(names, { maxLength: 3 }),
  kind: fc.constantFrom('file', 'program', 'link', 'hard link'),
  name: names,
  content: fc.oneof(
    fc.uint8Array({ maxLength: 40 }),
    fc.constantFrom(511, 512, 513, 70_000).map((size) => Buffer.alloc(size, 0x80)),
  ),
});

test('a disk, a commit and the archives of GNU tar and git give the same bundle', async () => {
  const formats = fc.constantFrom('gnu', 'pax', 'oldgnu');
  const files = fc.array(generatedFile, { maxLength: 12 });
  const property = fc.property(files, formats, fc.boolean(), async (all, format, hasRules) => {
    clear('repo');
    writeFiles(at('repo/dist'), { first: 'x', ...(hasRules && { '.musterignore': '*.log\n' }) });
    for (const [i, { folders, kind, name, content }] of all.entries()) {
      const file = path.join(at('repo/dist'), ...folders, `${i}${name}`);
      mkdirSync(path.dirname(file), { recursive: true });
      if (kind === 'link') symlinkSync(name, file);
      else if (kind === 'hard link') linkSync(at('repo/dist/first'), file);
      else writeFileSync(file, content, { mode: kind === 'program' ? 0o755 : 0o644 });
    }
    const onDisk = await readSource(root, 'repo/dist');
    const origin = await commitOf('repo');
    for (const bundle of [
      await readSource('.', 'dist', { origin }),
      await unpack(run('tar', '-c', `--format=${format}`, '-C', 'repo/dist', '.')),
      await unpack(run('tar', '-cz', `--format=${format}`, '-C', 'repo', 'dist'), 'dist'),
      await unpack(run('git', '-C', 'repo', 'archive', 'HEAD'), 'dist'),
    ]) {
      expect(bundle.manifest.entries).toEqual(onDisk.manifest.entries);
      expect(await contentsOf(bundle)).toEqual(await contentsOf(onDisk));
    }
  });
  await fc.assert(property, { numRuns: 15 });
}, 120_000);

/** Returns whether the archive was accepted, in which case GNU tar has to see the same files. */
async function isReadLikeGnuTar(archive: Uint8Array): Promise<boolean> {
  const bundle = await unpack(archive).catch((error: unknown) => {
    if (error instanceof FileSourceError) return null;
    throw error;
  });
  if (bundle === null) return false;
  clear('out');
  const options = ['--no-same-owner', '--same-permissions', '--warning=none'];
  spawnSync('tar', ['-xf', at('a.tar'), '-C', at('out'), ...options]);
  if (process.getuid?.() !== 0) {
    run('find', 'out', '-type', 'd', '-exec', 'chmod', 'u+rwx', '{}', ';');
    run('chmod', '-R', 'u+r', 'out');
  }
  expect(bundle.manifest.entries).toEqual((await readSource(root, 'out')).manifest.entries);
  return true;
}

const memberName = fc.constantFrom(
  'a',
  './a',
  'b',
  'a/b',
  'a//b/',
  'b/./c',
  'c/d/e',
  '.',
  'd',
  'e',
);
const generatedMember = fc.oneof(
  { weight: 4, arbitrary: fc.record({ path: memberName, content: fc.string() }) },
  fc.record({ path: memberName, type: fc.constant('Directory' as const) }),
  fc.record({
    path: memberName,
    type: fc.constantFrom('Link' as const, 'SymbolicLink' as const),
    linkpath: memberName,
  }),
);

test('generated archives are refused, or read as GNU tar reads them', async () => {
  let accepted = 0;
  const members = fc.array(generatedMember, { minLength: 1, maxLength: 5 });
  const property = fc.property(members, async (all) => {
    if (await isReadLikeGnuTar(archiveOf(...all))) accepted += 1;
  });
  await fc.assert(property, { numRuns: 200 });
  expect(accepted).toBeGreaterThan(40);
}, 120_000);

test('mutated archives are refused, or read as GNU tar reads them [nightly]', async () => {
  writeFiles(at('dist'), { a: 'one', 'b/c': 'x'.repeat(600), ['é'.repeat(70)]: 'two', l: '-> a' });
  const fixed = ['--sort=name', '--mtime=@1', '--owner=0', '--group=0', '-b', '1', '-C', 'dist'];
  const originals = [
    run('tar', '-c', '--format=gnu', ...fixed, '.'),
    run('tar', '-c', '--pax-option=delete=atime,delete=ctime', '--format=pax', ...fixed, '.'),
  ];
  const mutation = fc.record({
    format: fc.nat(1),
    how: fc.constantFrom('byte', 'field', 'field', 'cut', 'drop', 'zero', 'repeat'),
    block: fc.nat(),
    // These are the places of the name, the mode, the size, the type, the target and the prefix.
    offset: fc.oneof(
      fc.nat(40),
      fc.constantFrom(104, 131, 133, 134, 156, 156, 157, 345),
      fc.nat(511),
    ),
    value: fc.oneof(fc.constantFrom(...Buffer.from('01257LKxgS/.\0\n')), fc.nat(255)),
    isZipped: fc.boolean(),
  });
  let accepted = 0;
  const property = fc.property(mutation, async ({ how, offset, value, ...rest }) => {
    const original = originals[rest.format] ?? Buffer.alloc(512);
    const start = (rest.block % (original.length / 512)) * 512;
    const [before, after] = [original.subarray(0, start), original.subarray(start + 512)];
    const block = Buffer.from(original.subarray(start, start + 512));
    const changed = Buffer.from(block).fill(value, offset, offset + 1);
    if (how === 'field') {
      // GNU tar passes over an entry with other characters in a number, and the parser reads its digits.
      fc.pre(offset < 100 || offset >= 148 || /[0-7]/.test(String.fromCharCode(value)));
      const sum = changed.fill(' ', 148, 156).reduce((total, byte) => total + byte, 0);
      changed.write(`${sum.toString(8).padStart(6, '0')}\0`, 148);
    }
    const middle = { drop: [], zero: [Buffer.alloc(512)], repeat: [block, block] }[how as string];
    const archive =
      how === 'cut'
        ? original.subarray(0, start + offset)
        : Buffer.concat([before, ...(middle ?? [changed]), after]);
    if (await isReadLikeGnuTar(rest.isZipped ? gzipSync(archive) : archive)) accepted += 1;
  });
  await fc.assert(property, { numRuns: 300 });
  expect(accepted).toBeGreaterThan(30);
}, 120_000);

test('later entries win, hard links keep their content, and parents are implied', async () => {
  const bundle = await unpack(
    archiveOf(
      { path: 'other/x', content: 'old', mode: 0o755 },
      { path: './app/bin/web', type: 'Link', linkpath: './other/x' },
      { path: 'other/x', content: 'new' },
      { path: 'app/conf', content: '1' },
      { path: 'app/conf', content: '2' },
      { path: 'app/dev/null', type: 'CharacterDevice' },
      { path: 'application/y', content: '' },
    ),
    'app',
  );
  expect(namesIn(bundle)).toEqual(['bin/', 'bin/web*', 'conf', 'dev/']);
  expect(await contentsOf(bundle)).toEqual(['6f6c64', '32']);
});

const file: Member = { path: 'a', content: 'x' };
const whole = archiveOf(file, { path: 'b', content: 'y' });

test.each<[string, Uint8Array]>([
  ['has the name ../escaped, which leads outside', archiveOf({ path: '../escaped' })],
  ['has the name /a, which leads outside', archiveOf({ path: '/a' })],
  ['has the name ../b, which', archiveOf({ path: 'a', type: 'Link', linkpath: '../b' })],
  [
    'has l/escaped below l, which is not a folder',
    archiveOf({ path: 'l', type: 'SymbolicLink', linkpath: '..' }, { path: 'l/escaped' }),
  ],
  ['has a both as a folder and as', archiveOf({ path: 'a/b' }, file)],
  ['a hard link to b, which is no file', archiveOf({ path: 'a', type: 'Link', linkpath: 'b' })],
  ['a.tar/disk is a device', archiveOf(file, { path: 'disk', type: 'BlockDevice' })],
  ['a kind of entry that is not', archiveOf(file, { path: 'b', type: 'ContinuationFile' })],
  ['has more than 16G', Buffer.concat([headerOf({ path: 'a', size: 17 * 1024 ** 3 }), whole])],
  ['is damaged or cut off', whole.subarray(0, 1024)],
  ['is damaged or cut off', gzipSync(whole).subarray(0, -4)],
  ['is damaged or cut off', Buffer.concat([whole.subarray(0, 1024), Buffer.alloc(512), whole])],
  ['is damaged or cut off', whole.subarray(0, -512)],
  ['is damaged or cut off', whole.subarray(0, -1)],
  ['is damaged or cut off', archiveOf(file, { path: 'b', linkpath: 'a' })],
  ['is not a tar archive', Buffer.from('<html>'.repeat(200))],
  ['is not a tar archive', Buffer.alloc(0)],
  ['is packed with zip', Buffer.from('PK\x03\x04 and more')],
  ['is packed with gzip twice', gzipSync(gzipSync(whole))],
  ['a.tar has no files', Buffer.alloc(1024)],
  ['into the .musterignore inside a.tar', archiveOf({ path: '.env' })],
])('refuses with "%s"', async (sentence, archive) => {
  await expect(unpack(archive)).rejects.toThrow(sentence);
  expect([at('escaped'), at('../escaped')].filter((each) => existsSync(each))).toEqual([]);
});

test('a folder that the archive lacks is refused with those that it has', async () => {
  await expect(unpack(archiveOf({ path: 'shop-1.2/web' }), 'shop')).rejects.toThrow(
    'a.tar has no folder shop: its top has shop-1.2',
  );
});

test.each([['--format=gnu'], ['--sparse-version=0.0'], ['--sparse-version=1.0']])(
  'a sparse file is refused with %s',
  async (option) => {
    writeFiles(at('dist'), { holes: '' });
    truncateSync(at('dist/holes'), 1024 ** 2);
    const archive = run('tar', '-cS', '--format=pax', option, '-C', 'dist', '.');
    await expect(unpack(archive)).rejects.toThrow('a.tar has a sparse file: unpack it yourself');
  },
);

test('a name in a PAX header may have a line break, but has to be UTF-8', async () => {
  writeFiles(at('dist'), { 'é\nb': '' });
  const pack = (): Buffer => run('tar', '-c', '--format=pax', '-C', 'dist', '.');
  expect(namesIn(await unpack(pack()))).toEqual(['é\nb']);
  writeFileSync(Buffer.concat([Buffer.from(at('dist/caf')), Buffer.of(0xe9)]), '');
  await expect(unpack(pack())).rejects.toThrow('a.tar has a name that is not UTF-8: unpack it');
});

test('a long name is right wherever the pieces of the archive end', async () => {
  const name = `a${Array<string>(4).fill('é'.repeat(101)).join('/')}`;
  writeFiles(at('dist'), { [name]: '' });
  const archive = run('tar', '-c', '-C', 'dist', name);
  const pieces = Array.from({ length: archive.length / 64 }, (_, i) =>
    archive.subarray(i * 64, i * 64 + 64),
  );
  const options = {
    label: 'a',
    folder: '',
    spool: new SpoolFile(),
    progress: new TransferProgress(quietTerminal),
  };
  const listing = await listTarArchive(pieces, { kind: 'archive', ...options });
  expect([...listing.list(() => false)].at(-1)?.path).toBe(name);
});

test('a commit refuses submodules and what is outside of it', async () => {
  writeFiles(at('repo'), {
    'dist/web': 'x',
    'dist/lib/a': '',
    out: '-> /etc',
    link: '-> dist/web',
  });
  chmodSync(at('repo/dist/web'), 0o755);
  await commitOf('repo/dist/lib');
  const origin = await commitOf('repo');
  const read = (source: string) => readSource('.', source, { origin });
  await expect(read('dist')).rejects.toThrow('dist/lib is a submodule, which is not fetched');
  await expect(read('dist/lib/a')).rejects.toThrow('dist/lib is a submodule');
  await expect(read('built')).rejects.toThrow('built is not in the commit');
  for (const source of ['out', '../repo', root])
    await expect(read(source)).rejects.toThrow(`${source} is outside of the git repository`);
  const link = await read('link');
  expect(link.manifest).toEqual((await readSource(root, 'repo/link')).manifest);
  expect(await contentsOf(link)).toEqual([readFileSync(at('repo/dist/web'), 'hex')]);
});
