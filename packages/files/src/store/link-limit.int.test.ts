import { linkSync, mkdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { hasErrorCode } from '../disk/disk.ts';
import { add, digestAt, treeOf, useStores } from '../testing/test-store.ts';

const stores = useStores();

test('at the limit of links, a file is copied', async () => {
  const store = stores.open();
  const [old, tree] = [treeOf({ '': 'text' }), treeOf({ a: 'text', b: 'text' })];
  await add(store, old);
  const links = join(stores.folder(), 'links');
  mkdirSync(links);
  // ext4 allows 65,000 links and btrfs 65,535. Other file systems have no limit within reach.
  let isAtLimit = false;
  try {
    for (let i = 0; i < 66_000; i += 1) linkSync(store.pathOf(old.digest), `${links}/${i}`);
  } catch (error) {
    if (!hasErrorCode(error, 'EMLINK')) throw error;
    isAtLimit = true;
  }
  await add(store, tree);
  expect([digestAt(store.pathOf(tree.digest)), tree.asked]).toEqual([tree.digest, []]);
  expect(statSync(`${store.pathOf(tree.digest)}/b`).nlink).toBe(isAtLimit ? 3 : 66_004);
}, 120_000);
