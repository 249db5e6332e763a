// needs: etcd
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { EtcdStore } from './etcd-store.ts';
import { startEtcd } from '../testing/etcd.ts';
import { startProxy } from '../testing/proxy.ts';
import type { TestEtcd } from '../testing/etcd.ts';
import { get, singleKeyRange } from '../store/store.ts';

let directory: string;
let etcd: TestEtcd;
let ca: Buffer;
beforeAll(async () => {
  directory = mkdtempSync(path.join(tmpdir(), 'muster-tls-'));
  const [cert, key] = [path.join(directory, 'cert'), path.join(directory, 'key')];
  const curve = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes'];
  const subject = ['-subj', '/CN=etcd', '-addext', 'subjectAltName=IP:127.0.0.1'];
  const args = ['req', '-x509', ...curve, '-keyout', key, '-out', cert, ...subject];
  execFileSync('openssl', args, { stdio: 'pipe' });
  ca = readFileSync(cert);
  etcd = await startEtcd({ listen: 'tcp', tls: { cert, key } });
}, 30_000);
afterAll(async () => {
  await etcd.stop();
  rmSync(directory, { recursive: true, force: true });
});

const read = { success: [get(singleKeyRange('/a'))] };

test('a client connects to https and an IP address without sending the address as server name', async () => {
  const warnings: string[] = [];
  const listen = (warning: Error): void => void warnings.push(warning.message);
  process.on('warning', listen);
  const store = new EtcdStore({ endpoints: [etcd.endpoint], tls: { ca } });
  try {
    await expect(store.txn(read)).resolves.toMatchObject({ succeeded: true });
    expect(await store.members.probe('/a')).toMatchObject([{ answers: true, isLearner: false }]);
  } finally {
    await store.close();
    process.off('warning', listen);
  }
  expect(warnings.filter((text) => text.includes('ServerName'))).toEqual([]);
});

test('a certificate for another address is refused', async () => {
  const proxy = await startProxy(etcd.endpoint, '127.0.0.2');
  const endpoint = proxy.endpoint.replace('http:', 'https:');
  const store = new EtcdStore({ endpoints: [endpoint], tls: { ca } });
  try {
    await expect(store.txn(read)).rejects.toThrow(/127\.0\.0\.2 is not in the cert's list/);
  } finally {
    await store.close();
    await proxy.close();
  }
});
