// suite: nightly
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, readdirSync, watch } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { storeScript } from '../testing/store-script.ts';
import { add, digestAt, noise, bundleOf, useStores } from '../testing/test-store.ts';

const stores = useStores();

test('a process that is killed at random moments leaves only whole bundles and files', async () => {
  const sizes = Array.from({ length: 12 }, (_, i) => (i % 6 === 1 ? 600_000 : 100 + i));
  const bundle = bundleOf(
    Object.fromEntries(sizes.map((size, i) => [`${i}/${i}`, noise(i, size)])),
  );
  const script = storeScript(
    `const sizes = ${JSON.stringify(sizes)};
    const tree = bundleOf(Object.fromEntries(sizes.map((size, i) => [i + '/' + i, noise(i, size)])));
    for (;;) {
      await add(store, tree);
      await store.remove(tree.digest, async () => true);
    }`,
    stores.folder(),
  );
  const seen = new Set<string>();
  // A moment is a number of changes in `incoming`, so it does not depend on the computer's speed.
  const moments = [
    1,
    ...(await fc.sample(fc.noBias(fc.integer({ min: 1, max: 90 })), { numRuns: 11 })),
  ];
  for (const [round, moment] of moments.entries()) {
    const directory = join(stores.folder(), `${round}`);
    const namesIn = (name: string): string[] => readdirSync(join(directory, name));
    const first = stores.open(`${round}`);
    await add(first, bundleOf({ '': '' }));
    const before = await first.list();
    await first.close();
    let changes = 0;
    const watcher = watch(join(directory, 'incoming'), () => {
      if ((changes += 1) === moment) child.kill('SIGKILL');
    });
    const child = spawn(process.execPath, [script, directory], { stdio: 'inherit' });
    const [, signal] = await once(child, 'exit');
    watcher.close();
    expect(signal).toBe('SIGKILL');

    const store = stores.open(`${round}`);
    const arrived = namesIn('objects').length - 1;
    seen.add(arrived < sizes.length ? 'receiving' : 'building or removing');
    expect(await store.list()).toEqual(namesIn('trees'));
    expect(namesIn('trees')).toEqual(expect.arrayContaining([...before]));
    expect(namesIn('incoming')).toEqual([]);
    for (const digest of namesIn('trees')) expect(digestAt(store.pathOf(digest))).toBe(digest);
    bundle.asked.length = 0;
    await add(store, bundle);
    expect(bundle.asked.flat()).toHaveLength(sizes.length - arrived);
    expect(digestAt(store.pathOf(bundle.digest))).toBe(bundle.digest);
    await store.close();
  }
  expect(seen.size).toBe(2);
}, 180_000);

test('without root and with any umask, all can read a bundle, and it can be removed', () => {
  const script = storeScript(
    `if (process.getuid() === 0) process.setuid(65534);
    process.umask(0o077);
    const tree = bundleOf({ 'bin/web*': 'web', text: 'text' });
    await add(store, tree);
    const paths = ['../../..', '../..', '..', '.', 'bin', 'bin/web', 'text'];
    const modeOf = (path) => fs.statSync(store.pathOf(tree.digest) + '/' + path).mode & 0o7777;
    console.log(paths.map((path) => modeOf(path).toString(8)).join(' '));
    await store.remove(tree.digest, async () => true);
    await store.prune(0);`,
    stores.folder(),
  );
  chmodSync(stores.folder(), 0o777);
  const directory = join(stores.folder(), 'files');
  // The store is not closed, so this also shows that an idle thread keeps no process alive.
  const output = execFileSync(process.execPath, [script, directory], { encoding: 'utf8' });
  expect(output).toBe('755 755 755 755 755 555 444\n');
  expect(readdirSync(directory, { recursive: true })).toEqual(['incoming', 'objects', 'trees']);
});

test('Node warns of nothing when many bundles are added at once', () => {
  const script = storeScript(
    `process.on('warning', ({ name }) => console.log(name));
    const adding = (i) => {
      const { manifest, open } = bundleOf({ a: 'text ' + i });
      return store.add(manifest, open, new AbortController());
    };
    await Promise.all(Array.from({ length: 12 }, (_, i) => adding(i)));
    console.log((await store.list()).length);`,
    stores.folder(),
  );
  const directory = join(stores.folder(), 'files');
  expect(execFileSync(process.execPath, [script, directory], { encoding: 'utf8' })).toBe('12\n');
});
