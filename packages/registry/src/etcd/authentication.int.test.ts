// needs: etcd
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { StoreUnavailableError } from '@muster/core/runtime/errors';
import { Etcd3 } from 'etcd3';
import { EtcdStore } from './etcd-store.ts';
import { disableSniForIps } from './server-names.ts';
import { get, singleKeyRange } from '../store/store.ts';
import { startEtcd } from '../testing/etcd.ts';

const flags = { 'bcrypt-cost': '4' };
const read = { success: [get(singleKeyRange('/a'))] };

/** Enables authentication in etcd. The user `root` may do everything. */
async function enableAuthentication(admin: Etcd3): Promise<void> {
  const root = await admin.user('root').create('secret');
  await admin.role('root').create();
  await root.addRole('root');
  await admin.auth.authEnable();
}

test('if etcd requires a user, the error does not blame the request', async () => {
  const etcd = await startEtcd({ listen: 'tcp', flags });
  const admin = new Etcd3({ hosts: etcd.endpoint });
  const store = new EtcdStore({ endpoints: [etcd.endpoint] });
  try {
    await enableAuthentication(admin);
    const error = await store.txn(read).catch((thrown: unknown) => thrown);
    expect(error).toBeInstanceOf(StoreUnavailableError);
    expect(error).toHaveProperty('message', expect.stringMatching(/refuses this musterd.*user/));
  } finally {
    admin.close();
    await store.close();
    await etcd.stop();
  }
}, 30_000);

test('calls succeed while users of etcd are changed', async () => {
  const directory = mkdtempSync(path.join(tmpdir(), 'muster-auth-'));
  const [cert, key] = [path.join(directory, 'cert'), path.join(directory, 'key')];
  const curve = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes'];
  const subject = ['-subj', '/CN=root', '-addext', 'subjectAltName=IP:127.0.0.1'];
  const args = ['req', '-x509', ...curve, '-keyout', key, '-out', cert, ...subject];
  execFileSync('openssl', args, { stdio: 'pipe' });
  const etcd = await startEtcd({
    listen: 'tcp',
    tls: { cert, key },
    flags: { ...flags, 'client-cert-auth': 'true', 'trusted-ca-file': cert },
  });
  const pem = { ca: readFileSync(cert), cert: readFileSync(cert), key: readFileSync(key) };
  const credentials = { rootCertificate: pem.ca, certChain: pem.cert, privateKey: pem.key };
  const admin = new Etcd3({ hosts: etcd.endpoint, credentials });
  disableSniForIps(admin);
  const store = new EtcdStore({ endpoints: [etcd.endpoint], tls: pem });
  let isOver = false;
  let calls = 0;
  const failures: unknown[] = [];
  const callAgain = async (): Promise<void> => {
    while (!isOver) {
      calls += 1;
      await store.txn(read).catch((error: unknown) => failures.push(error));
    }
  };
  try {
    await enableAuthentication(admin);
    const calling = Array.from({ length: 16 }, callAgain);
    for (let i = 0; i < 100; i += 1) await admin.user(`user${i}`).create('secret');
    isOver = true;
    await Promise.all(calling);
    expect({ calls, failures: failures.map(String).slice(0, 3) }).toEqual({ calls, failures: [] });
    expect(calls).toBeGreaterThan(100);
  } finally {
    isOver = true;
    admin.close();
    await store.close();
    await etcd.stop();
    rmSync(directory, { recursive: true, force: true });
  }
}, 30_000);
