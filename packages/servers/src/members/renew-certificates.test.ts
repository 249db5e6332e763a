import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { renewCertificate } from '@muster/client/join-cluster';
import type { MachineRole } from '@muster/core/model/access';
import { createAuthorities, issueCertificates } from '@muster/trust/certificates';
import { readAuthorities } from '@muster/trust/tokens';
import { certificateStartOf, certificateExpiryOf } from '@muster/trust/validity';
import { TrustedCluster } from '../../../api/src/testing/trusted-cluster.ts';
import { publicKeyOf } from '../../../trust/src/keys.ts';
import { tlsPaths } from '../../../host/src/config/membership.ts';
import type { EtcdConnectionConfig } from '../../../host/src/config/membership.ts';
import { readApiTls } from '../../../host/src/config/tls-files.ts';
import { ensureMachineKey, saveCertificates } from './own-certificates.ts';
import { renewCertificatesIfDue } from './renew-certificates.ts';

const dayMs = 24 * 3_600_000;
const id = 'b'.repeat(32);
let cluster: TrustedCluster;
let state: string;
let role: MachineRole;

beforeEach(async () => {
  cluster = await TrustedCluster.open();
  state = mkdtempSync(join(tmpdir(), 'muster-renew-'));
});
afterEach(async () => {
  await cluster.close();
  rmSync(state, { recursive: true });
});

const certificates = (): string[] =>
  (['api', 'etcd'] as const).map((use) => readFileSync(tlsPaths(state, use).cert, 'utf8'));
const areValid = (): boolean =>
  certificates().every(
    (cert) => certificateStartOf(cert) <= Date.now() && Date.now() < certificateExpiryOf(cert),
  );

/** Gives the machine the certificates that the last release issues when its clock is ahead. */
async function enrol(as: MachineRole, aheadMs: number, { isForeign = false } = {}): Promise<void> {
  role = as;
  const { access } = cluster.registry;
  const key = await ensureMachineKey(state);
  const { ca } = await cluster.enrol(role, id, key);
  const before = await access.holder(id);
  if (before === null) throw new Error('it has not joined');
  const holder = { ...before, expiresAt: before.expiresAt + aheadMs };
  await access.writeHolder(holder);
  const signers = isForeign ? await createAuthorities('m1', 0) : await readAuthorities(access);
  const issued = await issueCertificates(signers, holder, { publicKey: publicKeyOf(key) });
  await saveCertificates(state, { ...issued, ca });
}

function renew(
  aheadMs = 0,
  etcd: EtcdConnectionConfig | null = null,
  isClockTrusted = true,
): Promise<boolean> {
  const servers = etcd === null ? ['https://127.0.0.1:1', cluster.first.url] : [];
  const { access } = cluster.registry;
  return renewCertificatesIfDue({
    state,
    membership: { role, etcd },
    servers,
    access,
    now: Date.now() + aheadMs,
    isClockTrusted,
  });
}

test('a server whose clock is ahead issues certificates that are valid at once', async () => {
  await enrol('worker', -190 * dayMs);
  cluster.aheadMs = 100 * dayMs;
  expect(await renew()).toBe(true);
  expect(areValid()).toBe(true);
  expect(await renew()).toBe(false);
});

test('a person who logs in at such a server gets a valid certificate, too', async () => {
  cluster.aheadMs = 100 * dayMs;
  const tls = await cluster.enrol('admin', 'kim');
  expect(await cluster.client(tls).version()).toHaveProperty('role', 'admin');
});

test('a machine whose own clock is wrong keeps its certificates', async () => {
  await enrol('worker', 0);
  const before = certificates();
  await expect(renew(200 * dayMs)).rejects.toThrow('set the clocks right');
  await expect(renew(-200 * dayMs)).rejects.toThrow('set the clocks right');
  expect(certificates()).toEqual(before);
});

test.each([
  [-190, false],
  [-340, true],
  [200, true],
])('with a clock that is not trusted, a certificate of day %i is renewed: %s', async (day, is) => {
  await enrol('worker', day * dayMs);
  expect(await renew(0, null, false)).toBe(is);
});

test.each(['worker', 'server'] as const)(
  'a %s without the data of etcd exchanges certificates that are not valid yet',
  async (as) => {
    await enrol(as, 200 * dayMs);
    const tls = await readApiTls(tlsPaths(state, 'api'));
    await expect(cluster.client(tls).version()).rejects.toThrow('needs a valid certificate');
    expect(await renew()).toBe(true);
    expect(areValid()).toBe(true);
  },
);

test('with an etcd of the operator, a server signs its certificates again by itself', async () => {
  await enrol('server', 200 * dayMs);
  expect(await renew(0, { endpoints: [], ca: null, cert: null, key: null })).toBe(true);
  const tls = await readApiTls(tlsPaths(state, 'api'));
  expect(await cluster.client(tls).version()).toHaveProperty('role', 'server');
});

test.each([
  ['is revoked', false, 'is revoked'],
  ['is of another cluster', true, 'needs a valid certificate'],
])('an early certificate that %s is not exchanged', async (_, isForeign, refusal) => {
  await enrol('worker', 200 * dayMs, { isForeign });
  if (!isForeign) await cluster.root.revokeCertificates(id);
  const tls = await readApiTls(tlsPaths(state, 'api'));
  await expect(renewCertificate({ servers: [cluster.first.url], tls })).rejects.toThrow(refusal);
});
