import { linkSync, mkdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { hasErrorCode } from '@muster/core/runtime/errors';
import { add, digestAt, bundleOf, useStores } from '../testing/test-store.ts';

const stores = useStores();

test('at the limit of links, a file is copied', async () => {
  const store = stores.open();
  const [old, bundle] = [bundleOf({ '': 'text' }), bundleOf({ a: 'text', b: 'text' })];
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
  await add(store, bundle);
  expect([digestAt(store.pathOf(bundle.digest)), bundle.asked]).toEqual([bundle.digest, []]);
  expect(statSync(`${store.pathOf(bundle.digest)}/b`).nlink).toBe(isAtLimit ? 3 : 66_004);
}, 120_000);
