// needs: unshare
import { spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { dataMoveScript } from '../scripts/move-script.ts';
import { dataRestoreScript } from '../scripts/restore-script.ts';
import { copiesScript, findDirectories, receivedUnits } from './local-copies.ts';
import type { WatchedDirectory } from './local-copies.ts';

const db = '/var/lib/db';
const stamp = '20270101T120000Z';
const moved = `${db}.moved-${stamp}`;
const volume = '/var/lib/containers/storage/volumes/v/_data';
/** The scripts see this directory's var/lib and run, and prefer the programs in bin. */
let root: string;

const read = (path: string): string => fs.readFileSync(join(root, path), 'utf8');
const list = (path: string): string[] => fs.readdirSync(join(root, path));
const lines = (output: string): string[] => output.trimEnd().split('\n');
const remove = (...paths: string[]): string => run(copiesScript, 'remove', ...paths);
const restore = (...args: string[]): string => run(dataRestoreScript, stamp, ...args);
const fakeProgram = (name: string, body: string): void =>
  write(`/bin/${name}`, `#!/bin/bash\n${body}\n`);

function find(directory = db, use: WatchedDirectory['use'] = 'left'): string[] {
  const found = findDirectories(
    { unit: 'db.service', units: ['db.service'], directory, use },
    root,
  );
  return found.map(({ path, isIncomplete }) => (isIncomplete ? `${path} incomplete` : path));
}

function write(path: string, text: string): void {
  fs.mkdirSync(dirname(join(root, path)), { recursive: true });
  fs.writeFileSync(join(root, path), text, { mode: 0o755 });
}

function run(script: string, ...args: string[]): string {
  const enter = 'mount --bind var/lib /var/lib; mount --bind run /run; exec bash -c "$@"';
  const { status, stdout, stderr } = spawnSync(
    'unshare',
    ['--map-root-user', '--mount', 'sh', '-ec', enter, 'sh', script, 'muster', ...args],
    { cwd: root, encoding: 'utf8', env: { PATH: `${root}/bin:${process.env['PATH']}` } },
  );
  if (status !== 0) throw new Error(`status ${status}: ${stderr}`);
  return stdout;
}

beforeEach(() => {
  root = fs.mkdtempSync(join(tmpdir(), 'muster-test-copies-'));
  for (const path of ['var/lib', 'run']) fs.mkdirSync(join(root, path), { recursive: true });
  // The real one would wait for everything that other tests have written.
  fakeProgram('sync', 'true');
});
afterEach(() => fs.rmSync(root, { recursive: true }));

test('finds directories, images and volumes, but no links and no names that a user has given', () => {
  const image = `/var/lib/private/db.replaced-${stamp}-2`;
  const replacedVolume = `/var/lib/containers/storage/v.replaced-${stamp}`;
  for (const path of [db, moved, `${db}.moved-away`, `${db}2.moved-${stamp}`])
    write(`${path}/file`, 'x');
  for (const path of [`${volume}.moved-${stamp}`, replacedVolume]) write(`${path}/file`, 'x');
  write(image, 'an image');
  fs.mkdirSync(join(root, volume));
  fs.symlinkSync('db', join(root, `${db}.replaced-${stamp}`));

  expect(find()).toEqual([db, moved, image]);
  expect(find(db, 'former')).toEqual([moved, image]);
  expect(find(volume)).toEqual([`${volume}.moved-${stamp}`, replacedVolume]);
  expect(find(volume, 'pinned')).toContain(volume);
});

test('the target of a move notes its units on disk', () => {
  expect(receivedUnits(root)).toEqual([]);
  run(dataMoveScript, stamp, 'release', 'db.service');
  expect(receivedUnits(root)).toEqual(['db.service']);
});

test('the data of a restore are incomplete until they are synced, also under a new name', () => {
  write('/var/lib/.muster-restore-db/data/file', 'a dump that is not loaded');
  restore('install', db);
  restore('set-aside', db);
  expect(find()).toEqual([`${db}.replaced-${stamp} incomplete`]);
  expect(() => restore('identify-copy', `replaced-${stamp}`, db)).toThrow('is incomplete');

  write('/var/lib/.muster-restore-db/data/file', 'loaded');
  restore('install', db);
  restore('sync', db);
  restore('set-aside', db);
  expect(find()).toContain(`${db}.replaced-${stamp}-2`);
});

test('the source of a move gets its name back, and the present data become a copy', () => {
  write(`${moved}/file`, 'old');
  write(`${db}/file`, 'new');
  restore('put-back', ...lines(restore('identify-copy', `moved-${stamp}`, db)));
  expect([read(`${db}/file`), read(`${db}.replaced-${stamp}/file`)]).toEqual(['old', 'new']);
});

test('the old data of a restore are found after a reboot has changed their inode', () => {
  write(`${db}/file`, 'old');
  const identities = lines(restore('identify', 'db.service', db));
  restore('set-aside', db);
  const withOtherInode = identities.map((line) => line.replace(/^\d+/, '1'));
  const bootAt = (seconds: number): void =>
    fakeProgram('stat', `[[ $3 == /proc/1 ]] && echo ${seconds} || exec /usr/bin/stat "$@"`);

  bootAt(1);
  expect(() => restore('put-back', ...withOtherInode)).toThrow('are gone');
  bootAt(Math.ceil(Date.now() / 1000) + 60);
  restore('put-back', ...withOtherInode);
  expect(read(`${db}/file`)).toBe('old');
});

test('measures the size and the last write', () => {
  write(`${moved}/sub/file`, 'x'.repeat(100_000));
  fs.utimesSync(join(root, moved, 'sub/file'), 4e9, 4e9);
  const [kib, seconds] = run(copiesScript, 'measure', moved).split(' ').map(Number);
  expect(kib).toBeGreaterThanOrEqual(98);
  expect(seconds).toBe(4e9);
});

test.each([db, moved])('an interrupted removal of %s leaves an incomplete copy', (path) => {
  write(`${path}/file`, 'x');
  fakeProgram('rm', '[[ $1 != -rf ]] && exec /bin/rm "$@"');
  expect(() => remove(path)).toThrow('status 1');
  const [rest = '', other] = find();
  expect([rest, other]).toEqual([expect.stringMatching(/-\w+Z incomplete$/), undefined]);

  fs.rmSync(join(root, 'bin/rm'));
  remove(rest.replace(' incomplete', ''));
  expect(list('/var/lib')).toEqual([]);
});

test('a removal follows no link, and leaves the volume itself', () => {
  write(`/var/lib/other/data.moved-${stamp}/file`, 'kept');
  fs.symlinkSync('other', join(root, '/var/lib/app'));
  expect(() => remove(`/var/lib/app/data.moved-${stamp}`)).toThrow('symbolic link');
  expect(() => remove('/var/lib/app')).toThrow('symbolic link');

  write(`${volume}/file`, 'x');
  fs.symlinkSync('/var/lib/other', join(root, volume, 'link'));
  remove(volume);
  expect([list(dirname(volume)), list(volume)]).toEqual([['_data'], []]);
  expect(read(`/var/lib/other/data.moved-${stamp}/file`)).toBe('kept');
});
