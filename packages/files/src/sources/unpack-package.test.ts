import { hash } from 'node:crypto';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { gzipSync } from 'node:zlib';
import { Header } from 'tar/core/raw';
import type { HeaderData } from 'tar/core/raw';
import { listTarArchive } from './archive-listing.ts';
import { readBundle } from './read-bundle.ts';
import { SpoolFile } from './spool.ts';
import { unpackPackage } from './unpack-package.ts';

type Member = HeaderData & { readonly text?: string };

const label = 'tool.tgz';
let spool: SpoolFile;

beforeEach(() => void (spool = new SpoolFile()));
afterEach(() => spool.close());

function tar(members: readonly Member[]): Buffer {
  const blocks = members.flatMap(({ text = '', ...data }) => {
    const header = Buffer.alloc(512);
    new Header({ type: 'File', mode: 0o644, size: text.length, ...data }).encode(header);
    return [header, Buffer.from(text.padEnd(Math.ceil(text.length / 512) * 512, '\0'))];
  });
  return Buffer.concat([...blocks, Buffer.alloc(1024)]);
}

function unpack(archive: Buffer, changes: { sha256?: string; signal?: AbortSignal } = {}) {
  const options = { label, spool, folder: 'package', sha256: hash('sha256', archive) };
  const { signal } = new AbortController();
  return unpackPackage(Readable.from([archive]), { ...options, signal, ...changes });
}

const emptyFiles = (count: number): Member[] =>
  Array.from({ length: count }, (_, i) => ({ path: `package/${i}` }));

test("a package gets musterctl's digest, and its files can be read", async () => {
  const archive = gzipSync(
    tar([
      { path: 'package/bin/tool', mode: 0o755, text: '#!/bin/sh' },
      { path: 'package/link', type: 'SymbolicLink', linkpath: 'bin/tool' },
      { path: 'package/.git/HEAD', text: 'left out' },
      { path: 'package/.env', text: 'A=1' },
      { path: 'other/file' },
    ]),
  );
  const { manifest, read } = await unpack(archive);

  const progress = { isDue: false, show: () => {}, pause: async () => {} };
  const options = { label, progress, spool, folder: 'package', warn: () => {} };
  const listing = await listTarArchive([archive], { ...options, kind: 'download' });
  expect(manifest.digest).toBe((await readBundle(listing, options)).manifest.digest);
  expect(manifest.entries.map(({ path }) => path)).toEqual(['', '.env', 'bin', 'bin/tool', 'link']);
  const files = manifest.entries.filter((entry) => entry.type === 'file');
  const contents = await Promise.all(files.map((file) => buffer(Readable.from(read(file)))));
  expect(contents.map(String)).toEqual(['A=1', '#!/bin/sh']);
});

test('another content is refused before it is unpacked, and its checksum is not told', async () => {
  await expect(unpack(Buffer.from('no archive'), { sha256: '0'.repeat(64) })).rejects.toThrow(
    /^tool.tgz does not have the checksum after sha256=$/,
  );
});

test.each<[string, Member[]]>([
  ['has more than 20000 entries', emptyFiles(20_000)],
  ['has more than 512M', [{ path: 'package/big', size: 513 * 1024 ** 2 }]],
  ['has a .musterignore', [{ path: 'package/.musterignore', text: 'a' }]],
  ['leads outside', [{ path: 'package/../../a' }]],
  ['outside of the source', [{ path: 'package/a', type: 'SymbolicLink', linkpath: '../../a' }]],
])('a package is refused with "%s"', async (message, members) => {
  await expect(unpack(gzipSync(tar(members)))).rejects.toThrow(message);
});

test('an endless download is refused', async () => {
  const chunk = Buffer.alloc(1024 ** 2);
  const endless = Readable.from(
    (function* () {
      for (;;) yield chunk;
    })(),
  );
  const options = { label, spool, folder: '', sha256: '', signal: new AbortController().signal };
  await expect(unpackPackage(endless, options)).rejects.toThrow('has more than 128M');
});

test('the event loop runs while a plain archive is unpacked, and can end that', async () => {
  const archive = tar([...emptyFiles(15_000), { path: 'package/last', text: 'end' }]);
  const stop = new AbortController();
  let turns = 0;
  const count = (): void => {
    if (spool.size >= archive.length) turns += 1;
    if (turns === 4) stop.abort(new Error('stopped'));
    else setImmediate(count);
  };
  count();
  await expect(unpack(archive, { signal: stop.signal })).rejects.toThrow('stopped');
});
