import fs, { mkdirSync, mkdtempSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import {
  findHostDirectoryConflict,
  findHostUnit,
  findLeftoverDirectory,
  findUnitWithProjectPrefix,
} from './host-clashes.ts';

let root: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'muster-host-'));
});
afterEach(() => rmSync(root, { recursive: true }));

function put(path: string, text = ''): void {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  writeFileSync(join(root, path), text);
}

const clash = () => findHostDirectoryConflict('shop', ['/var/lib/shop-db', '/run/shop-db'], root);

test('the files and directories of the project itself are no clash', () => {
  const head = `# Written by muster, do not edit: it will be overwritten. sha1=${'0'.repeat(40)}`;
  put('run/systemd/system/shop-db.service', `${head}\n[Service]\nStateDirectory=shop-db\n`);
  put('etc/systemd/system/shop.service', '[Service]\nStateDirectory=shop\n');
  put('var/lib/private/shop-db/data');
  symlinkSync('private/shop-db', join(root, 'var/lib/shop-db'));
  expect([findUnitWithProjectPrefix('shop', ['shop-db.service'], root), clash()]).toEqual([
    null,
    null,
  ]);
});

test("a unit is the host's if muster has written neither its file nor its template", () => {
  const head = `# Written by muster, do not edit: it will be overwritten. sha1=${'0'.repeat(40)}`;
  put('run/systemd/system/web.service', `${head}\n`);
  put('etc/systemd/system/web.service.d/limits.conf');
  put('usr/lib/systemd/system/ssh.service');
  put('usr/lib/systemd/system/postgresql@.service');
  expect(findHostUnit(['web.service', 'gone.service'], root)).toBeNull();
  expect(findHostUnit(['web.service', 'ssh.service'], root)).toContain('/ssh.service');
  expect(findHostUnit(['postgresql@main.service'], root)).toContain('/postgresql@.service');
});

test.each([
  'usr/lib/systemd/system/shop-a.timer',
  'run/systemd/system/shop-a.service',
  'run/systemd/transient/shop-a.service',
  'etc/systemd/system/shop-.service.d/user.conf',
])('%s is a unit of the host', (path) => {
  put(path);
  expect(findUnitWithProjectPrefix('shop', ['shop-db.service'], root)).toContain(
    path.replace('/user.conf', ''),
  );
});

test.each([
  ['var/lib/shop-db/data', '', 'has /var/lib/shop-db'],
  ['etc/systemd/system/shop.service', 'StateDirectory=%p-db/a', 'uses /var/lib/shop-db'],
  ['etc/systemd/system/a.service.d/a.conf', 'RuntimeDirectory=a shop-db', 'uses /run/shop-db'],
])('%s takes a directory', (path, line, phrase) => {
  put(path, `[Service]\n${line}\n`);
  expect(clash()).toContain(phrase);
});

test('a link to another place takes a directory', () => {
  put('var/lib/other/data');
  symlinkSync('other', join(root, 'var/lib/shop-db'));
  expect(clash()).toContain('has /var/lib/shop-db');
});

test.each(['usr/lib/systemd/system/shop.service', 'etc/systemd/system/shop.service.d/user.conf'])(
  "%s clashes only with the unit that has the project's name",
  (path) => {
    put(path);
    expect(findUnitWithProjectPrefix('shop', ['shop-db.service'], root)).toBeNull();
    const both = ['shop-db.service', 'shop.service'];
    expect(findUnitWithProjectPrefix('shop', both, root)).toContain('rename the unit');
  },
);

test("shop.service may have the project's directory only if it is confined", () => {
  const head = `# Written by muster, do not edit: it will be overwritten. sha1=${'0'.repeat(40)}`;
  const text = `${head}\n[Service]\nStateDirectory=shop\n`;
  const conflict = () => findHostDirectoryConflict('shop', ['/var/lib/shop'], root);
  put('run/systemd/system/shop.service', text);
  expect(conflict()).toContain('shop.service uses /var/lib/shop');
  put('run/systemd/system/shop.service', `${text}\n[X-Muster]\nConfined=shop 1\n`);
  expect(conflict()).toBeNull();
});

test.each(['lib', 'cache', 'log'])(
  '/var/%s/private/shop is a leftover if it is older than the limits',
  (top) => {
    for (const name of ['shop', 'shop-db']) put(`var/${top}/private/${name}/data`);
    const born = statSync(join(root, `var/${top}/private/shop`)).birthtimeMs;
    const leftover = (name: string, createdAt?: number) =>
      findLeftoverDirectory('shop', [`/var/${top}/${name}`], { createdAt, now: born + 9000 }, root);
    expect(leftover('shop', born + 5000)).toContain(
      `/var/${top}/private/shop on this machine is older`,
    );
    expect([
      leftover('shop', born - 1),
      leftover('shop'),
      leftover('shop-db', born + 5000),
    ]).toEqual([null, null, null]);
  },
);

test('a disk image that was made in the same second as the limits is no leftover', () => {
  const stats = Object.assign(statSync(root), { birthtimeMs: 5000 });
  // oxlint-disable-next-line jest/no-restricted-jest-methods -- this test needs another result of one method
  const lstat = jest.spyOn(fs, 'lstatSync').mockReturnValue(stats);
  const [sameSecond, nextSecond] = [5999, 6000].map((createdAt) =>
    findLeftoverDirectory('shop', ['/var/lib/shop'], { createdAt, now: 9000 }, root),
  );
  lstat.mockRestore();
  expect(sameSecond).toBeNull();
  expect(nextSecond).toContain('is older than the limits');
});

test('a machine whose clock is behind creates no directory that it would refuse later', () => {
  const leftover = (now: number) =>
    findLeftoverDirectory('shop', ['/var/lib/shop'], { createdAt: 5000, now }, root);
  expect([leftover(4000), leftover(6000)]).toEqual([expect.stringContaining('clock'), null]);
});

test('the drop-in of a restore is no clash, but another one beside it is', () => {
  const found = () => findUnitWithProjectPrefix('shop', ['shop-db.service'], root);
  put('etc/systemd/system/shop-db.service.d/muster-data-restore.conf');
  expect(found()).toBeNull();
  put('etc/systemd/system/shop-db.service.d/user.conf');
  expect(found()).toContain('shop-db.service.d');
});

test('the drop-in that muster gives a timer is no clash', () => {
  put('run/systemd/system/shop-job.timer.d/muster-persistent.conf');
  expect(findUnitWithProjectPrefix('shop', ['shop-job.timer'], root)).toBeNull();
});
