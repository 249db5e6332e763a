import { execFileSync } from 'node:child_process';
import { createHash, generateKeyPairSync, randomBytes } from 'node:crypto';
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  realpathSync,
  rmSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { buffer } from 'node:stream/consumers';
import { gunzipSync, gzipSync } from 'node:zlib';
import { packBackup } from '@muster/cluster-backup/pack';
import { bundleLimits } from '@muster/core/files/manifest';
import { namesIn, quietTerminal, readSource } from '../testing/read-source.ts';
import { writeFiles } from '@muster/project-files/testing/write-files';
import type { Files } from '@muster/project-files/testing/write-files';
import { listDiskSource } from './disk-listing.ts';
import { emptySourceEntry } from '@muster/files/sources/listing';
import type { FileSourceEntry, FileSourceListing } from '@muster/files/sources/listing';
import { readBundle } from '@muster/files/sources/read-bundle';
import { TransferProgress } from '@muster/cli-base/output/transfer-progress';

let root: string;
beforeEach(() => {
  root = realpathSync(mkdtempSync(path.join(tmpdir(), 'muster-sources-')));
  mkdirSync(at('units'));
});
afterEach(() => rmSync(root, { recursive: true }));

const at = (name: string): string => path.join(root, name);
const read = (files: Files = {}) => {
  writeFiles(at('dist'), files);
  return readSource(at('units'), '../dist');
};
const readListing = (listing: FileSourceListing, warn = (_text: string): void => {}) =>
  readBundle(listing, {
    label: 'dist',
    progress: new TransferProgress(quietTerminal),
    warn,
  });
const sha256 = (content: string | Uint8Array): string =>
  createHash('sha256').update(content).digest('hex');
const key = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  .privateKey.export({ type: 'pkcs8', format: 'pem' })
  .toString();

test('a folder has its files, its empty folders and its links, which are not followed', async () => {
  writeFiles(root, { 'build/bin/web': 'x', 'build/.git/config': '', 'build/sub/.git': 'gitdir' });
  chmodSync(at('build/bin/web'), 0o700);
  symlinkSync('build', at('dist'));
  expect(namesIn(await read({ etc: '-> /etc', web: '-> bin/web' }))).toEqual([
    'bin/',
    'bin/web*',
    'etc -> /etc',
    'sub/',
    'web -> bin/web',
  ]);
});

test.each([0, 1, 1024 ** 2 - 1, 1024 ** 2, 2 * 1024 ** 2 + 1])(
  'a file of %d bytes is hashed and read whole',
  async (size) => {
    const content = Buffer.alloc(size, 'abcdefg');
    writeFileSync(at('units/file'), content);
    const bundle = await readSource(at('units'), 'file', { sha256: sha256(content) });
    const file = { type: 'file', path: '', size, sha256: sha256(content), isExecutable: false };
    expect(bundle.manifest.entries).toEqual([file]);
    const pieces = [];
    for await (const piece of bundle.read({ ...file, type: 'file' })) pieces.push(piece);
    expect(Buffer.concat(pieces).equals(content)).toBe(true);
  },
);

test('.musterignore has the syntax of git, and .gitignore does not count', async () => {
  const rules = '\uFEFF*.log\r\n!keep.log\r\n/top\r\ncache/\r\n# note\r\n.musterignore';
  const names = ['a.log', 'A.LOG', 'keep.log', 'top', 'x/top', 'x/cache/y', 'cache', '...'];
  const files = Object.fromEntries(names.map((name) => [name, '']));
  const bundle = await read({ ...files, '.musterignore': rules, '.gitignore': '*' });
  expect(namesIn(bundle)).toEqual([
    '...',
    '.gitignore',
    'A.LOG',
    'cache',
    'keep.log',
    'x/',
    'x/top',
  ]);
});

describe('secrets', () => {
  test.each([
    ['.env', 'A=1', '.env'],
    ['restic.env', 'RESTIC_REPOSITORY=/a\nRESTIC_PASSWORD=b\n', 'restic.env'],
    ['backup.sh', "#!/bin/sh\nexport RESTIC_PASSWORD='b'\n", 'backup.sh'],
    ['api/.env.production', 'A=1', 'api/.env.production'],
    ['tls/[site]*.pem', `-----BEGIN CERTIFICATE-----\n${key}`, 'tls/\\[site\\]\\*.pem'],
    ['#windows.key', key.replaceAll('\n', '\r\n'), '\\#windows.key'],
    ['old.key', key.replace('\n', '\nProc-Type: 4,ENCRYPTED\nDEK-Info: A,0\n\n'), 'old.key'],
    ['app.yaml', `key: |\n${key.replace(/^/gm, '  ')}`, 'app.yaml'],
  ])('%s is refused, and both remedies work', async (name, content, rule) => {
    await expect(read({ [name]: content, web: '' })).rejects.toThrow(
      `../dist/${name} may be a secret: use a secret, or write "${rule}" or "!${rule}" into ../dist/.musterignore`,
    );
    expect(namesIn(await read({ '.musterignore': rule }))).not.toContain(name);
    expect(namesIn(await read({ '.musterignore': `!${rule}` }))).toContain(name);
  });

  test('examples, libraries and programs that only know the heading are none', async () => {
    const files = {
      '.env.example': 'A=',
      '.env/bin/python': '-> /usr/bin/python3',
      'node_modules/a/test/.env': 'A=1',
      'node_modules/a/test/key.pem': key,
      'lib/python3.11/site-packages/tornado/test/test.key': key,
      'ssh.py': 'START = """\n-----BEGIN OPENSSH PRIVATE KEY-----\n"""',
    };
    expect((await read(files)).manifest.files).toBe(5);
  });

  test('a script that only passes on the password of restic is none', async () => {
    const script =
      'RESTIC_PASSWORD="$(cat key)"\nRESTIC_PASSWORD_FILE=/a\nRESTIC_PASSWORD=\nrestic\n';
    const files = { 'backup.sh': script, 'README.md': 'RESTIC_PASSWORD=example' };
    expect((await read(files)).manifest.files).toBe(2);
  });

  test.each([100, 2 ** 21])('a backup with %i bytes is refused under any name', async (bytes) => {
    const manifest = {
      format: 1,
      parts: ['etcd' as const],
      cluster: { id: 'a', name: 'shop' },
      prefix: '/muster/',
      savedAt: 0,
      versions: { muster: '0.4.0', etcd: '3.5.30' },
    };
    const contents = { manifest, snapshot: { bytes, chunks: [randomBytes(bytes)] }, bundles: [] };
    const backup = await buffer(packBackup(contents, new AbortController().signal));
    for (const old of [backup, gunzipSync(backup), gzipSync(backup)])
      await expect(read({ old })).rejects.toThrow('../dist/old is a backup of a cluster');
    const others = { 'a.gz': gzipSync('manifest.json\0'), 'b.gz': Buffer.from('1f8b0000', 'hex') };
    expect(namesIn(await read({ ...others, '.musterignore': 'old' }))).toEqual([
      '.musterignore',
      'a.gz',
      'b.gz',
    ]);
  });

  test('NAME.env causes a warning until .musterignore names it', async () => {
    const files = { 'prod.env': 'A=1', 'public.env': 'A=1', 'example.env': 'A=1' };
    writeFiles(at('dist'), { ...files, '.musterignore': '!public.env' });
    const warnings: string[] = [];
    await readListing(listDiskSource(at('dist')), (text) => warnings.push(text));
    expect(warnings).toEqual([expect.stringContaining('dist/prod.env may have secrets')]);
  });

  test('a line that takes a whole folder back in allows none', async () => {
    const files = { '.musterignore': '*\n!app/\n!app/**', 'app/.env': 'A=1' };
    await expect(read(files)).rejects.toThrow('../dist/app/.env may be a secret');
  });

  test.each([
    ['.env', 'A=1'],
    ['tls.key', key],
  ])('the single file %s is allowed by a .musterignore beside it', async (name, content) => {
    writeFiles(at('units/conf'), { [name]: content });
    await expect(readSource(at('units'), `./conf/${name}`)).rejects.toThrow(
      `./conf/${name} may be a secret: use a secret, or write "!${name}" into ./conf/.musterignore`,
    );
    writeFiles(at('units/conf'), { '.musterignore': `!${name}` });
    expect((await readSource(at('units'), `./conf/${name}`)).manifest.files).toBe(1);
  });
});

const pointer = `version https://git-lfs.github.com/spec/v1\noid sha256:${'0'.repeat(64)}\nsize 9\n`;

test.each<[string, string, () => void]>([
  ['x is a named pipe: remove it', 'x', () => execFileSync('mkfifo', [at('dist/x')])],
  [
    'x is a link to ../units, outside of the source: replace it with a copy',
    'x',
    () => symlinkSync('../units', at('dist/x')),
  ],
  [
    'x is only a pointer of Git LFS: run "git lfs pull"',
    'x',
    () => writeFileSync(at('dist/x'), pointer),
  ],
  [
    'caf\uFFFD has a name that is not UTF-8: rename it',
    'caf*',
    () => writeFileSync(Buffer.from(at('dist/caf\xe9'), 'latin1'), ''),
  ],
])('%s', async (sentence, rule, make) => {
  writeFiles(at('dist'), { web: '' });
  make();
  await expect(read()).rejects.toThrow(
    `../dist/${sentence}, or write "${rule}" into ../dist/.musterignore`,
  );
  expect(namesIn(await read({ '.musterignore': rule }))).toEqual(['.musterignore', 'web']);
});

test('a source without files, a missing one and a device are refused', async () => {
  await expect(read()).rejects.toThrow(`../dist does not exist (${at('dist')}): create it`);
  mkdirSync(at('dist/empty'), { recursive: true });
  await expect(read()).rejects.toThrow('../dist has no files');
  await expect(read({ web: '', '.musterignore': '*' })).rejects.toThrow('../dist has no files');
  await expect(readSource(root, '/dev/zero')).rejects.toThrow(
    '/dev/zero is a device: name a file or a folder',
  );
});

test('sha256= is checked, and is for files', async () => {
  writeFiles(at('dist'), { web: 'x' });
  const options = { sha256: sha256('y') };
  await expect(readSource(root, 'dist/web', options)).rejects.toThrow(
    `dist/web has the checksum ${sha256('x')}, not the one after sha256=`,
  );
  await expect(readSource(root, 'dist', options)).rejects.toThrow('dist is a folder');
});

test('the sources of a project stay inside its repository, also through links', async () => {
  writeFiles(root, {
    'repo/.git/config': '',
    'repo/a': '',
    'repo/out': '-> ../dist',
    'dist/a': '',
  });
  const inProject = (source: string) => readSource(at('repo'), source, { isProject: true });
  for (const source of ['../dist', 'out', '.git/config'])
    await expect(inProject(source)).rejects.toThrow(`${source} is outside of the git repository`);
  expect(namesIn(await readSource(at('repo'), 'out'))).toEqual(['a']);
  expect((await inProject('a')).manifest.files).toBe(1);
});

describe('before anything is read', () => {
  const listingOf = (entries: Iterable<FileSourceEntry>): FileSourceListing => ({
    kind: 'archive',
    fileName: null,
    rules: () => null,
    *list() {
      yield emptySourceEntry('', 'folder');
      yield* entries;
    },
    open: async () => () => [],
  });

  test('a folder that is too large is refused', async () => {
    writeFiles(at('dist'), { big: '' });
    truncateSync(at('dist/big'), bundleLimits.bytes + 1);
    await expect(read()).rejects.toThrow('../dist has more than 16G: divide it, or leave some out');
  });

  test('a listing without an end is refused', async () => {
    function* endless(): Generator<FileSourceEntry> {
      for (let i = 0; ; i += 1) yield emptySourceEntry(`${i}`, 'file');
    }
    await expect(readListing(listingOf(endless()))).rejects.toThrow('more than 200000 entries');
  });

  test('only the devices of a root file system are left out', async () => {
    const rootFs = [
      emptySourceEntry('dev', 'folder'),
      emptySourceEntry('dev/null', 'device'),
      emptySourceEntry('a', 'file'),
    ];
    expect(namesIn(await readListing(listingOf(rootFs)))).toEqual(['a', 'dev/']);
    const other = listingOf([...rootFs, emptySourceEntry('disk', 'device')]);
    await expect(readListing(other)).rejects.toThrow('dist/disk is a device');
  });
});

test.each<[string, string, () => void]>([
  ['grows', 'a', () => writeFileSync(at('dist/a'), 'longer')],
  ['shrinks', 'a', () => truncateSync(at('dist/a'))],
  ['is added', 'new', () => writeFileSync(at('dist/new'), '')],
  ['is removed', 'a', () => rmSync(at('dist/a'))],
  [
    'becomes a named pipe',
    'a',
    () => execFileSync('sh', ['-c', 'rm a; mkfifo a'], { cwd: at('dist') }),
  ],
])('a file that %s after the listing is noticed', async (_, name, change) => {
  writeFiles(at('dist'), { a: 'old', b: '' });
  const listing = listDiskSource(at('dist'));
  const open: FileSourceListing['open'] = (files) => {
    change();
    return listing.open(files);
  };
  await expect(readListing({ ...listing, open })).rejects.toThrow(
    `dist/${name} changed while it was read`,
  );
});

test('an entry that cannot be read never counts as absent', async () => {
  // Even root cannot reach a path that is longer than Linux allows.
  const name = 'd'.repeat(250);
  mkdirSync(at('dist'));
  const deep = Array<string>(9).fill(name).join('/');
  execFileSync('sh', ['-c', `mkdir -p ${deep} x/${deep} && mv x ${deep}/`], { cwd: at('dist') });
  try {
    await expect(read({ web: '' })).rejects.toThrow('cannot be read (name too long)');
  } finally {
    execFileSync('rm', ['-r', at('dist')]);
  }
});

test('without a terminal, progress is a line every 10 s', () => {
  jest.useFakeTimers();
  try {
    const lines: string[] = [];
    const progress = new TransferProgress({
      ...quietTerminal,
      printError: (line) => lines.push(line),
    });
    for (let second = 1; second <= 25; second += 1) {
      jest.advanceTimersByTime(1000);
      progress.show(`at ${second}`);
    }
    expect(lines).toEqual(['at 10', 'at 20']);
  } finally {
    jest.useRealTimers();
  }
});

test('a foreign .venv and the links of Windows cause one warning each', async () => {
  writeFiles(at('dist'), {
    '.venv/pyvenv.cfg': 'home = /opt/homebrew/bin\r\n',
    'debian/pyvenv.cfg': 'home = /usr/bin\n',
  });
  for (const name of ['a', 'b']) symlinkSync(`C:\\shop\\${name}`, at(`dist/${name}`));
  const warnings: string[] = [];

  await readListing(listDiskSource(at('dist')), (text) => warnings.push(text));

  expect(warnings).toEqual([
    expect.stringMatching(/^dist\/[ab] is a link to C:\\shop/),
    expect.stringContaining('dist/.venv/pyvenv.cfg needs the Python in /opt/homebrew/bin,'),
  ]);
});

test('an .npmrc causes a warning only if it has a token', async () => {
  writeFiles(at('dist'), {
    '.npmrc': '//npm.example.org/:_authToken=abc\n',
    'web/.npmrc': '//npm.example.org/:_authToken=${NPM_TOKEN}\n',
  });
  const warnings: string[] = [];

  await readListing(listDiskSource(at('dist')), (text) => warnings.push(text));

  expect(warnings).toEqual([expect.stringContaining('dist/.npmrc may have secrets')]);
});
