import { execFileSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { storeScript } from '../testing/store-script.ts';
import { useStores } from '../testing/test-store.ts';

const stores = useStores();
const unshare = ['--mount', ...(process.getuid?.() === 0 ? [] : ['--map-root-user']), 'sh', '-ec'];

/** Runs a program whose store is on a tmpfs of 4 MiB, and returns the lines that it prints. */
function onSmallDisk(body: string): string[] {
  const helpers = `const top = process.argv[2] + '/..';
    const attempt = (tree) => add(store, tree).then(() => 'added', (error) => error.code + ': ' + error.message);
    const fill = () => { try { fs.writeFileSync(top + '/other', Buffer.alloc(4 << 20)); } catch {} };`;
  const script = storeScript(`${helpers} ${body}`, stores.folder());
  mkdirSync(join(stores.folder(), 'disk'));
  const run = 'mount -t tmpfs -o size=4m,nr_inodes=200 tmpfs disk; exec "$0" "$1" disk/files';
  const options = { cwd: stores.folder(), encoding: 'utf8' } as const;
  const output = execFileSync('unshare', [...unshare, run, process.execPath, script], options);
  return output.replaceAll(stores.folder(), '').trimEnd().split('\n');
}

test('a bundle for which the bytes or the inodes do not suffice is refused before it is sent', () => {
  const lines = onSmallDisk(`
    const many = Object.fromEntries(Array.from({ length: 100 }, (_, i) => [i + '/file', 'n' + i]));
    for (const tree of [bundleOf({ a: Buffer.alloc(5 << 20) }), bundleOf(many)]) {
      console.log(await attempt(tree), tree.asked.length);
    }`);
  expect(lines).toEqual([
    'files-no-space: the files need 5.1M in /disk/files, and 4M is free beside machine.reserve.disk 0',
    'files-no-space: the files need 203 inodes in /disk/files, and 193 are free 0',
  ]);
});

test('a disk that fills up during a transfer gets its room back, and keeps its bundles', () => {
  const lines = onSmallDisk(`
    const [old, tree] = [bundleOf({ a: 'old' }), bundleOf({ a: noise(1, 1 << 20), b: noise(2, 2 << 20) })];
    await add(store, old);
    let free;
    const open = (selection) => {
      fs.writeFileSync(top + '/other', Buffer.alloc(2 << 20));
      free = fs.statfsSync(top).bavail;
      return tree.open(selection);
    };
    console.log(await attempt({ ...tree, open }));
    console.log(fs.statfsSync(top).bavail === free, digestAt(store.pathOf(old.digest)) === old.digest);
    fill();
    console.log(await store.remove(old.digest, async () => true));
    fs.rmSync(top + '/other');
    console.log(await attempt(tree));`);
  expect(lines).toEqual([
    'files-no-space: the disk of /disk/files is full',
    'true true',
    'true',
    'added',
  ]);
});
