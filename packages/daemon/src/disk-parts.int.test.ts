import {
  linkSync,
  mkdirSync,
  mkdtempSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { measureDiskParts } from './disk-parts.ts';
import type { DiskPartSources } from './disk-parts.ts';
import { diskUsageOf } from './disk-usage.ts';
import { describeLargestKind } from './machine-disk.ts';

const mib = 1024 ** 2;
let root: string;

beforeEach(() => {
  root = realpathSync(mkdtempSync(join(tmpdir(), 'muster-disk-')));
});
afterEach(() => rmSync(root, { recursive: true }));

function put(path: string, mibs: number): void {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  writeFileSync(join(root, path), Buffer.alloc(mibs * mib, 'x'));
}

/** Returns a line for each part, with its size in whole MiB or its error. */
async function measure(sources: Partial<DiskPartSources>): Promise<string[]> {
  const parts = await measureDiskParts({
    machine: 'm1',
    state: join(root, 'state'),
    isSystem: false,
    snapshot: null,
    caches: { list: async () => [] },
    unitData: new Map(),
    ...sources,
  });
  return parts.map(
    ({ kind, owner, bytes, error }) =>
      `${kind} ${owner} ${bytes === null ? error : Math.round(bytes / mib)}`,
  );
}

test('without etcd, all but the copies are measured, and a shared directory counts once', async () => {
  put('state/files/objects/a', 2);
  put('state/backups/b', 1);
  put('db/inner/c', 3);
  const unitData = new Map([
    ['db.service', [`${root}/db`]],
    ['dump.service', [`${root}/db/inner`, `${root}/never-made`, root]],
  ]);
  expect(await measure({ unitData })).toEqual([
    'revisions null 2',
    'copy null their records are in etcd, which is unavailable',
    'data db.service 3',
    'backups null 1',
  ]);
});

test('no link is followed, and what cannot be measured has no size', async () => {
  put('secret/inner/a', 2);
  put('app/b', 1);
  symlinkSync(`${root}/secret`, `${root}/app/link`);
  symlinkSync(`${root}/secret`, `${root}/link`);
  const unitData = new Map([
    ['app.service', [`${root}/app`]],
    ['linked.service', [`${root}/link/inner`]],
  ]);
  const caches = { list: () => Promise.reject(new Error('no permission')) };
  expect(await measure({ unitData, caches })).toEqual(
    expect.arrayContaining([
      'cache null no permission',
      'data app.service 1',
      'data linked.service it is reached through a symbolic link',
    ]),
  );
});

test('a file with two names counts for the first path, and only a vanished path is no failure', async () => {
  put('a/file', 2);
  put('b/own', 1);
  linkSync(`${root}/a/file`, `${root}/b/file`);
  const sizes = await diskUsageOf([`${root}/a`, `${root}/gone`, `${root}/b`, root]);
  expect([...sizes.values()].map((bytes) => Math.round(bytes / mib))).toEqual([2, 1, 0]);
  await expect(diskUsageOf([`${root}/a/file/below`])).rejects.toThrow('Not a directory');
});

test('the largest part is a sum on the same disk, and names no project', () => {
  const part = { owner: 'shop', path: '/x' };
  const parts = [
    { ...part, kind: 'data', bytes: 9 * mib, isOnOtherDisk: true },
    { ...part, kind: 'journal', bytes: 3 * mib },
    { ...part, kind: 'cache', bytes: 2 * mib },
    { ...part, kind: 'cache', bytes: 2 * mib },
  ] as const;
  expect(describeLargestKind(parts, 8 * mib)).toBe(
    'The largest part that muster has measured is caches, with 4M of the 8M in use.',
  );
  expect(describeLargestKind([{ ...part, kind: 'cache', bytes: null }], mib)).toBeUndefined();
});
