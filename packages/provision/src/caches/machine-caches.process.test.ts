import { deepStrictEqual } from 'node:assert';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname } from 'node:path';
import type { Clock } from '@muster/core/runtime/clock';
import { untilAborted } from '@muster/core/runtime/signals';
import { MachineCaches } from './machine-caches.ts';
import type { MachineCachesOptions } from './machine-caches.ts';

const [mebibyte, dayMinutes] = [1024 ** 2, 24 * 60];
const repository = 'a'.repeat(64);
const ignore = (): void => undefined;
let top: string;
let projects: Set<string> | null;
let removedImages: string[];
let changes: Partial<MachineCachesOptions>;
let warnings: unknown[];

beforeEach(() => {
  top = fs.realpathSync(fs.mkdtempSync(`${tmpdir()}/muster-caches-`));
  [projects, removedImages, changes, warnings] = [new Set(), [], {}, []];
});
afterEach(() => {
  fs.rmSync(top, { recursive: true });
  deepStrictEqual(warnings, []);
});

function open(clock = { now: Date.now } as Clock): MachineCaches {
  return new MachineCaches({
    roots: { cache: top, state: `${top}/state` },
    diskOf: async () => ({ bytes: 2 ** 40, freeBytes: 2 ** 39 }),
    reserveBytes: () => 0,
    projectExists: async (name) => projects?.has(name) ?? Promise.reject(new Error('no etcd')),
    previewRooms: async () => new Map(),
    removeImages: async (which) => void removedImages.push(which),
    clock,
    log: { debug: ignore, info: ignore, warn: (what) => warnings.push(what), error: ignore },
    ...changes,
  });
}

/** Runs the loop for some minutes, with the clock `aheadMinutes` later than the files. */
async function run(minutes: number, aheadMinutes = 0, onMinute: (n: number) => void = ignore) {
  const stop = new AbortController();
  let minute = 0;
  const sleep = async (): Promise<void> => {
    if ((minute += 1) <= minutes) return onMinute(minute);
    stop.abort();
    await untilAborted(stop.signal);
  };
  const clock = { now: () => Date.now() + aheadMinutes * 60_000, sleep };
  await open(clock as unknown as Clock).run(stop.signal);
}

function put(path: string, bytes = mebibyte): void {
  fs.mkdirSync(dirname(`${top}/${path}`), { recursive: true });
  fs.writeFileSync(`${top}/${path}`, Buffer.alloc(bytes, 1));
}
const has = (path: string): boolean => fs.existsSync(`${top}/${path}`);
const build = (project: string): string => `private/muster-build/${project}`;
const withCache = (...all: string[]) => all.filter((project) => has(`${build(project)}/home`));

/** Gives each project a cache that is newer than that of the one before. */
function built(...all: string[]): void {
  let last = 0;
  for (const project of all) {
    const path = `${top}/${build(project)}`;
    put(`${build(project)}/home/package`);
    projects?.add(project);
    while (fs.statSync(path).ctimeMs <= last) fs.chmodSync(path, 0o700);
    last = fs.statSync(path).ctimeMs;
  }
}

test('the least recently used caches give way until there is enough room, and images last', async () => {
  built('shop', 'blog', 'wiki');
  const freed = await open().free(async () => withCache('shop', 'blog', 'wiki').length < 2);
  expect([withCache('shop', 'blog', 'wiki'), removedImages]).toEqual([['wiki'], []]);
  expect(Math.round(freed / mebibyte)).toBe(2);
  await open().free();
  expect([withCache('wiki'), removedImages]).toEqual([[], ['unused']]);
});

test('a cache stays while a build has its lock', async () => {
  built('shop');
  const holder = spawn('flock', [`${top}/${build('shop')}`, 'sh', '-c', 'echo; cat']);
  try {
    await once(holder.stdout, 'data');
    expect(await open().list()).toMatchObject([{ kind: 'build', project: 'shop', isInUse: true }]);
    expect(await open().free()).toBe(0);
    expect(withCache('shop')).toEqual(['shop']);
  } finally {
    holder.stdin.end();
    await once(holder, 'exit');
  }
});

test('a cache that du cannot measure has no size, and is still freed', async () => {
  built('shop');
  fs.mkdirSync(`${top}/bin`);
  fs.writeFileSync(`${top}/bin/du`, '#!/bin/sh\nexit 1\n', { mode: 0o755 });
  const { PATH } = process.env;
  process.env['PATH'] = `${top}/bin:${PATH}`;
  try {
    expect(await open().list()).toMatchObject([{ project: 'shop', bytes: null }]);
    expect(warnings.splice(0)).toHaveLength(1);
    await open().free();
    expect(withCache('shop')).toEqual([]);
  } finally {
    process.env['PATH'] = PATH;
  }
});

test('no link is followed', async () => {
  built('shop');
  put('data/precious', 8 * mebibyte);
  for (const link of ['shop/cache', 'shop/os-release', 'shop/home/link', 'blog'])
    fs.symlinkSync(`${top}/data`, `${top}/${build(link)}`);
  expect((await open().list()).map(({ bytes }) => Math.round(Number(bytes) / mebibyte))).toEqual([
    1,
  ]);
  await open().free();
  expect([fs.readdirSync(`${top}/${build('shop')}`), has('data/precious')]).toEqual([[], true]);
});

test('a sync keeps its state and its borrowed clone, and other folders are left alone', async () => {
  const kept = [
    `muster-sync/sync-${repository}.json`,
    'muster-sync/failed-build-shop.json',
    'muster-sync/git-work-0-1-a/HEAD',
    'muster-lego/account',
    'muster-data/known_hosts',
  ];
  const gone = ['muster-sync/git-clone-0/HEAD', 'muster_images/shop/cache/storage'];
  for (const path of [...kept, ...gone]) put(path);
  put(`muster-data/${repository}/index`);
  put(`state/restic/${repository}/index`);
  const kinds = (await open().list()).map(({ kind }) => kind);
  expect(kinds.sort()).toEqual(['image-build', 'restic', 'restic', 'sync']);
  await open().free();
  expect([...kept, ...gone].filter(has)).toEqual(kept);
});

test("a destroyed project's cache goes with its folder and link, but not on a failed read", async () => {
  built('shop', 'blog');
  fs.mkdirSync(`${top}/muster-build`);
  fs.symlinkSync(`../${build('shop')}`, `${top}/muster-build/shop`);
  await run(3, 0, (minute) => {
    if (minute === 2) projects = null;
    if (minute < 3) return;
    expect(withCache('shop', 'blog')).toEqual(['shop', 'blog']);
    projects = new Set(['blog']);
  });
  expect(fs.readdirSync(`${top}/private/muster-build`)).toEqual(['blog']);
  expect(fs.readdirSync(`${top}/muster-build`)).toEqual([]);
});

test("the cache of deployers counts as their project's", async () => {
  built('shop_17');
  expect(await open().list()).toMatchObject([{ kind: 'build', project: 'shop' }]);
});

test('the cache of a failed first build stays for an hour', async () => {
  put(`${build('draft')}/home/package`);
  await run(2, 55);
  expect(has(build('draft'))).toBe(true);
  await run(1, 65);
  expect(has(build('draft'))).toBe(false);
});

test('the folder that destroy has emptied goes, also if its project was never seen', async () => {
  fs.mkdirSync(`${top}/${build('brief')}`, { recursive: true });
  await run(1);
  expect(has(build('brief'))).toBe(false);
});

test('a cache goes after 14 days without use', async () => {
  built('shop');
  put(`muster-sync/sync-${repository}.json`);
  await run(10, 13 * dayMinutes);
  expect([has(build('shop')), has('muster-sync'), removedImages]).toEqual([
    true,
    true,
    ['expired'],
  ]);
  await run(10, 15 * dayMinutes);
  expect([has(build('shop')), has('muster-sync')]).toEqual([false, false]);
});

test('the caches take at most a fifth of the disk, and none of the reserve', async () => {
  built('shop', 'blog', 'wiki');
  changes = { diskOf: async () => ({ bytes: 12 * mebibyte, freeBytes: 2 ** 30 }) };
  await run(10);
  expect(withCache('shop', 'blog', 'wiki')).toEqual(['blog', 'wiki']);
  changes = { reserveBytes: () => 2 ** 40 };
  await run(10);
  expect(withCache('blog', 'wiki')).toEqual([]);
});

test('the caches of previews share the rest of their quota', async () => {
  const all = ['shop', 'pr1-shop', 'pr2-shop'];
  built(...all);
  const room = { pool: 'pr-shop', bytes: 1.5 * mebibyte };
  changes = { previewRooms: async () => new Map(all.slice(1).map((project) => [project, room])) };
  await run(10);
  expect(withCache(...all)).toEqual(['shop', 'pr2-shop']);
});
