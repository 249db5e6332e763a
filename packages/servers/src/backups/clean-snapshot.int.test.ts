// needs: etcd
import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { openEtcdAdmin } from '@muster/registry/members/etcd-admin';
import type { EtcdAdmin } from '@muster/registry/members/etcd-admin';
import { never, useStores } from '../../../files/src/testing/test-store.ts';
import { put, remove } from '../../../registry/src/store/store.ts';
import { startEtcdCluster } from '../../../registry/src/testing/etcd-cluster.ts';
import type { TestEtcdCluster } from '../../../registry/src/testing/etcd-cluster.ts';
import { packagedEtcd } from '../../../registry/src/testing/packaged-etcd.ts';
import { spoolWithoutFreePages } from './clean-snapshot.ts';

const stores = useStores();
const log = { debug: jest.fn(), info: jest.fn(), warn: jest.fn(), error: jest.fn() };
let etcd: TestEtcdCluster;
let admin: EtcdAdmin;
let program: string;

async function spool(etcdutl: string): Promise<Buffer> {
  const data = admin.dataAt(etcd.endpoints[0] ?? '');
  const options = { state: stores.folder(), etcdutl, log, signal: never };
  const spooled = await spoolWithoutFreePages(await data.snapshot(), options);
  if (spooled === null) throw new Error('the folder cannot be written');
  const content = await buffer(spooled.chunks);
  await spooled.close();
  data.close();
  expect(content).toHaveLength(spooled.bytes);
  return content;
}

/** Restores a snapshot with etcd's own program, which verifies the checksum. */
function restore(snapshot: Buffer): void {
  writeFileSync(join(stores.folder(), 'db'), snapshot);
  const options = { cwd: stores.folder(), stdio: 'pipe' } as const;
  execFileSync(program, ['snapshot', 'restore', '--data-dir=data', 'db'], options);
}

beforeAll(async () => {
  program = join(await packagedEtcd(), 'etcdutl');
  etcd = await startEtcdCluster(1);
  admin = openEtcdAdmin({ endpoints: etcd.endpoints, prefix: '/muster' });
  const keys = Array.from({ length: 50 }, (_, i) => `/secret/${i}`);
  await admin.store.txn({ success: keys.map((key) => put(key, 'removed-value '.repeat(300))) });
  await admin.store.txn({ success: keys.map((key) => remove(key)) });
  const { revision } = await admin.store.txn({ success: [put('/kept', 'present-value')] });
  const endpoint = `--endpoints=${etcd.endpoints[0]}`;
  execFileSync('etcdctl', [endpoint, 'compact', '--physical', String(revision)]);
}, 120_000);
beforeEach(() => log.warn.mockClear());
afterAll(async () => {
  await admin.store.close();
  await etcd.stop();
});

test('a snapshot loses what was removed, and the copy of an earlier crash goes too', async () => {
  mkdirSync(join(stores.folder(), 'backup-copy.earlier'));
  const snapshot = await spool(program);
  expect([snapshot.includes('removed-value'), snapshot.includes('present-value')]).toEqual([
    false,
    true,
  ]);
  expect(snapshot.length).toBeLessThan(100_000);
  expect(readdirSync(stores.folder())).toEqual([]);
  expect(log.warn).not.toHaveBeenCalled();
  restore(snapshot);
});

test('without etcdutl, there is still a snapshot that restores', async () => {
  const snapshot = await spool('/nonexistent/etcdutl');
  expect(snapshot.includes('removed-value')).toBe(true);
  expect(log.warn).toHaveBeenCalledTimes(1);
  restore(snapshot);
});
