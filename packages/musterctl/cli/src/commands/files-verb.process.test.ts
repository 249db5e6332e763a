import { createKeyBuilder } from '../../../../registry/src/records/keys.ts';
import {
  encodeBundleReplicas,
  encodeBundle,
} from '../../../../registry/src/records/bundle-codec.ts';
import { encodeUnit } from '../../../../registry/src/records/codec.ts';
import { hashUnitFile, parseUnitFile } from '@muster/core/unit-file/parser';
import { m1, m2, simple, useCliCluster } from '../testing/cli-cluster.ts';

const current = useCliCluster();
const keys = createKeyBuilder('/muster');
const [old, shop] = ['1'.repeat(64), '2'.repeat(64)];

test('files lists the bundles that units use first', async () => {
  const { store } = current().cluster;
  const file = `${simple}\n[X-Fleet]\nFiles=dist:/opt/shop\n\n[X-Files]\nTree=sha256:${shop}:/opt/shop\n`;
  const hash = hashUnitFile(parseUnitFile(file));
  const unit = {
    hash,
    file,
    desiredState: 'inactive',
    restarts: 0,
    origin: { by: 'me', at: 1 },
  } as const;
  store.put(keys.file(hash), file);
  store.put(keys.unit('web@.service'), encodeUnit(unit, 'nonce'));
  store.put(keys.keepers, encodeBundleReplicas({ machines: [m1, m2] }, 'nonce'));
  for (const digest of [old, shop]) {
    const bundle = { bytes: 31 * 1024 ** 2, files: 214, isSafe: true, downloads: [] };
    store.put(keys.tree(digest), encodeBundle(bundle, 'nonce'));
    store.put(keys.copy(m1, digest), '{}');
  }
  store.put(keys.copy(m2, shop), '{}');
  expect((await current().musterctl('files')).out.split('\n')).toEqual([
    'UPLOAD    SIZE  FILES  REPLICAS  USED BY',
    '22222222  31M   214    2 of 2    web@.service:/opt/shop',
    '11111111  31M   214    1 of 2    -',
    '',
  ]);
  expect(JSON.parse((await current().musterctl('fi', '-o', 'json')).out)).toMatchObject([
    { digest: shop, keepers: [m1, m2] },
    { digest: old, usedBy: [] },
  ]);
});
