// needs: etcd
import { randomInt } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createApiClient } from '@muster/client/client';
import type { Authorities } from '@muster/core/model/access';
import { openEtcdAdmin } from '@muster/registry/members/etcd-admin';
import { openRegistryOn } from '@muster/registry/registry';
import {
  createAuthorities,
  storeClusterAuthorities,
  issueFirstServerCerts,
} from '@muster/trust/certificates';
import { certificateExpiryOf } from '@muster/trust/validity';
import { MemoryIdentityStore, silentLog } from '../../../registry/src/fake-registry.ts';
import { realClock } from '../../../registry/src/store/real-clock.ts';
import { tlsPaths, serviceUrl } from '../../../host/src/config/membership.ts';
import type { Membership } from '../../../host/src/config/membership.ts';
import { detectMachineInfo } from '../../../host/src/machine/facts.ts';
import { writeMembership } from '../../../host/src/state-files/membership-file.ts';
import { TestDaemon } from '../../../daemon/src/testing/test-daemon.ts';
import { readEtcdOptions } from './etcd-options.ts';
import { LocalEtcd } from './local-etcd.ts';
import { ensureMachineKey, saveCertificates } from './own-certificates.ts';

/** A single server as `init` makes it. Only musterd's clock is wrong: etcd and TLS have the true time. */

jest.setTimeout(90_000);

const dayMs = 24 * 3_600_000;
/** The ports are fixed, so each run has its own address on the loopback interface. */
const address = `127.${randomInt(1, 255)}.${randomInt(1, 255)}.${randomInt(1, 255)}`;
const directory = mkdtempSync(join(tmpdir(), 'muster-clock-'));
const state = join(directory, 'state');
let server: Parameters<typeof storeClusterAuthorities>[2];
let authorities: Authorities;
let etcd: ChildProcess;
let daemon: TestDaemon | null = null;

const expiry = (): number => certificateExpiryOf(readFileSync(tlsPaths(state, 'api').cert, 'utf8'));

async function issueAt(now: number): Promise<void> {
  await saveCertificates(state, await issueFirstServerCerts(authorities, { ...server, now }));
}

async function startMusterd(aheadMs: number): Promise<TestDaemon> {
  await daemon?.stop();
  const clock = join(directory, 'clock.cjs');
  writeFileSync(clock, `const { now } = Date; Date.now = () => now() + ${aheadMs};`);
  const env = { PATH: process.env['PATH'], NODE_OPTIONS: `--require ${clock}` };
  daemon = new TestDaemon({ directory, env });
  daemon.configure('agent: { enabled: false }');
  await daemon.start();
  return daemon;
}

/** The local socket needs etcd, and TCP needs the certificate of the API as well. */
async function expectToWork(musterd: TestDaemon): Promise<void> {
  await musterd.says(({ msg }) => msg === 'leading: placing units');
  const root = createApiClient({ endpoint: `unix:${musterd.socket}` });
  expect(await root.units()).toEqual([]);
  const { ca, cert } = await issueFirstServerCerts(authorities, { ...server, now: Date.now() });
  const tls = { ca, cert, key: server.key };
  const remote = createApiClient({ endpoint: serviceUrl(address, 'api'), tls });
  expect(await remote.version()).toHaveProperty('role', 'server');
}

const isRenewal = ({ msg }: { msg: string }): boolean =>
  msg === 'the certificates of this machine were renewed';

beforeAll(async () => {
  mkdirSync(state);
  const { id } = await detectMachineInfo(address);
  const origin = { by: 'root', at: Date.now() };
  server = { key: await ensureMachineKey(state), machine: { id, hostname: 'm1', address }, origin };
  // The clock was ahead when the authorities were made, too.
  authorities = await createAuthorities('m1', Date.now() + 200 * dayMs);
  await issueAt(Date.now());
  await new LocalEtcd(state).configure({ name: id, address, peers: [], token: 't', isNew: true });
  const script = 'set -a; . ./etcd/etcd.env; exec etcd';
  etcd = spawn('sh', ['-c', script], { cwd: state, stdio: 'ignore' });
  const cluster = { prefix: '/muster', servers: [address], etcd: null };
  const { store } = openEtcdAdmin({ ...cluster, ...(await readEtcdOptions(cluster, state)) });
  const parts = { clock: realClock(), log: silentLog(), knownStore: new MemoryIdentityStore() };
  const registry = openRegistryOn(store, { ...cluster, ...parts, machineId: id });
  await new Promise<void>((resolve) => registry.agent.onChange(resolve));
  await storeClusterAuthorities(registry.access, authorities, server);
  await registry.close();
  const membership: Membership = { ...cluster, role: 'server', machine: id, address, by: 'init' };
  await writeMembership(state, membership);
});

afterAll(async () => {
  await daemon?.stop();
  if (etcd.kill('SIGKILL')) await once(etcd, 'exit');
  rmSync(directory, { recursive: true });
});

test('certificates that were renewed while the clock was ahead work when it is right [nightly]', async () => {
  const before = expiry();
  await (await startMusterd(200 * dayMs)).says(isRenewal);
  expect(expiry()).toBeGreaterThan(before + 199 * dayMs);
  const musterd = await startMusterd(0);
  await expectToWork(musterd);
  expect(musterd.lines.filter(isRenewal)).toEqual([]);
});

test('a server that an older version has locked out signs its certificates again', async () => {
  await daemon?.stop();
  await issueAt(Date.now() + 200 * dayMs);
  const before = expiry();
  const musterd = await startMusterd(0);
  await musterd.says(isRenewal);
  await expectToWork(musterd);
  expect(expiry()).toBe(before);
});
