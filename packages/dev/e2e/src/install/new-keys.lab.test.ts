// lab: 380 s, busy
// needs: etcdctl root:bare-trixie deb
// suite: nightly
// oxlint-disable jest/no-standalone-expect -- The linter does not know the `test` of sequenceIn.
import { copyFile, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Authorities } from '@muster/core/model/access';
import { killAfterEachStep } from '@muster/lab/fixtures/fresh-machines';
import { Lab, untilText } from '@muster/lab/lab';
import { sequenceIn } from '@muster/lab/testing/sequence';
import { firstServerIdentity, issueCertificates } from '@muster/trust/certificates';
import { createKey, publicKeyOf } from '@muster/trust/keys';
import { RestoreLab } from './restore-lab.ts';

// The tests follow one cluster, whose units must keep their processes from the first to the last.

jest.setTimeout(600_000);

const [m1, m2, m3] = [1, 2, 3];
const all = [m1, m2, m3];
const state = '/var/lib/muster';
const lab = new Lab();
const test = sequenceIn(lab);
let machines: RestoreLab;
let directory = '';
let pids = '';
let oldToken = '';

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'muster-keys-'));
});
afterAll(() => Promise.all([lab.down(), rm(directory, { recursive: true })]));

const onAll = (command: string): Promise<string[]> =>
  Promise.all(all.map((machine) => lab.sh(machine, command)));
const currentPids = async (): Promise<string> =>
  (await onAll('systemctl show -P MainPID everywhere')).join();
const pathOn = async (machine: number, path: string): Promise<string> =>
  `/proc/${(await lab.machine(machine)).pid}/root${path}`;
const nameOf = (machine: number): string => machines.at(machine).name;

async function said(machine: number, command: string): Promise<string> {
  const { status, stdout, stderr } = await lab.try(machine, command);
  return `${status} ${stdout}${stderr}`;
}

async function joinCommand(role: string): Promise<string> {
  const output = await lab.sh(m1, `musterctl token create ${role}`);
  return `musterctl join ${machines.at(m1).address} ${/muster1_\w+/.exec(output)?.[0]}`;
}

async function authorities(): Promise<Authorities> {
  const tls = await pathOn(m1, `${state}/tls`);
  const etcdctl = `etcdctl --endpoints=https://${machines.at(m1).address}:7451 --cacert ${tls}/etcd-ca.pem --cert ${tls}/etcd-cert.pem --key ${tls}/key.pem`;
  return JSON.parse(
    await lab.net('sh', '-c', `${etcdctl} get --print-value-only /muster.ca/authorities`),
  );
}

/** Returns the certificates of a server, issued at the given time. */
function certificatesOf(server: number, key: string, signer: Authorities, at: number) {
  const { id, name: hostname, address } = machines.at(server);
  const holder = firstServerIdentity({ key, machine: { id, hostname, address } }, { by: '', at });
  return issueCertificates(signer, holder, { publicKey: publicKeyOf(key) });
}

async function copyKeys(machine: number, name: string): Promise<void> {
  for (const file of ['key', 'api-cert', 'etcd-cert'])
    await copyFile(await pathOn(machine, `${state}/tls/${file}.pem`), pem(name, file));
}
const pem = (name: string, file: string): string => join(directory, `${name}-${file}.pem`);

/** Returns the ports of a machine that answer a request with the named certificates. */
async function openPorts(machine: number, name: string): Promise<string> {
  const ports = { 7450: 'api', 7451: 'etcd', 7452: 'etcd' };
  const open: string[] = [];
  for (const [port, use] of Object.entries(ports)) {
    const url = `https://${machines.at(machine).address}:${port}${use === 'api' ? '/v1' : ''}/version`;
    const curl = `curl -fks --http1.1 --noproxy '*' -m 20 -o /dev/null --cert ${pem(name, `${use}-cert`)} --key ${pem(name, 'key')} ${url}`;
    if ((await lab.net('sh', '-c', `${curl} && echo yes || true`)).includes('yes')) open.push(port);
  }
  return open.join(' ');
}

test('a worker becomes a server with its units, even if that is interrupted', async () => {
  machines = await RestoreLab.up(lab, ['server', 'server', 'worker']);
  await machines.writeUnit(m1, 'work', 'worker');
  await lab.sh(
    m1,
    `cd /root; sed 's/^MachineMetadata.*/Global=true/' work.service >everywhere.service
    musterctl start work everywhere; echo secret | musterctl credential set db-password`,
  );
  pids = await untilText(currentPids, /^[1-9]\d*,[1-9]\d*,[1-9]\d*$/);
  expect(await lab.sh(m3, await joinCommand('worker'))).toContain('is a worker already');
  const promote = await joinCommand('server');
  expect(await said(m3, promote)).toMatch(/^2 .*may not run on a server.*: work\.service\n/);
  await lab.sh(m1, 'musterctl destroy work');
  await machines.killAt(m3, promote, 'waiting for etcd');
  expect(await lab.sh(m3, promote)).toMatch(/is a server \w+\. 3 servers have a vote/);
  expect(await currentPids()).toBe(pids);
});

test('join repairs a server whose etcd data is old', async () => {
  const joinAgain = `musterctl join ${machines.at(m1).address}`;
  // etcd's leader must stay the same, because only it knows how far the log of m2 had come.
  const withoutEtcd = (command: string): Promise<string> =>
    lab.sh(m2, `systemctl stop muster-etcd; ${command}; systemctl start muster-etcd`);
  await withoutEtcd(`cp -a ${state}/etcd/data /root/data`);
  expect(await lab.sh(m2, joinAgain)).toContain('is a server already');
  await lab.sh(m1, 'musterctl token create worker');
  await withoutEtcd(`rm -r ${state}/etcd/data; mv /root/data ${state}/etcd`);
  expect(await said(m2, joinAgain)).toMatch(/^2 etcd keeps exiting/);
  expect(await lab.sh(m2, `${joinAgain} --yes`)).toContain('is a server again. 3 servers have');
  expect(await currentPids()).toBe(pids);
});

test('recover --new-keys ends in one state, even if it is killed after each step', async () => {
  const { address } = machines.at(m1);
  const token = /muster1_\w+/.exec(await lab.sh(m1, 'musterctl token create admin kim'))?.[0];
  await lab.sh(m1, `musterctl login --directory /root/kim ${address} ${token}`);
  await lab.sh(m1, 'musterctl backup /root/old.backup');
  oldToken = await joinCommand('server');
  await copyKeys(m2, 'disk');
  // A backup has the keys of the CAs, with which anybody can make the certificates of a server.
  const key = createKey();
  const made = await certificatesOf(m1, key, await authorities(), Date.now());
  const files = { key, 'api-cert': made.cert, 'etcd-cert': made.etcd?.cert ?? '' };
  for (const [file, text] of Object.entries(files)) await writeFile(pem('backup', file), text);
  await copyFile(await pathOn(m1, '/root/kim/key.pem'), pem('login', 'key'));
  for (const file of ['api-cert', 'etcd-cert'])
    await copyFile(await pathOn(m1, '/root/kim/cert.pem'), pem('login', file));
  for (const name of ['disk', 'backup']) expect(await openPorts(m3, name)).toBe('7450 7451 7452');
  expect(await openPorts(m3, 'login')).toBe('7450');

  expect(await said(m1, 'musterctl recover --new-keys --yes')).toMatch(/^1 .*the cluster works/);
  const recover = 'musterctl recover --new-keys --force --yes';
  expect(await killAfterEachStep(lab, m1, recover)).toEqual(
    expect.arrayContaining(['replacing the keys', 'stopping the services']),
  );
  const before = await machines.files(m1);
  const output = await lab.sh(m1, recover);
  expect(await machines.files(m1)).toBe(before);
  expect(output).toContain(`To bring ${nameOf(m2)} and ${nameOf(m3)} back`);
  expect(output).toMatch(/Secrets, .*: db-password$/m);
  for (const machine of [m2, m3]) {
    await untilText(() => said(machine, 'musterctl list-units'), /the cluster has new keys/);
    await untilText(() => lab.sh(machine, 'systemctl show -P MainPID muster-etcd'), '0');
  }
  expect(await currentPids()).toBe(pids);
});

test('machines come back only with a new token, and then no old key opens them', async () => {
  const { address } = machines.at(m1);
  expect(await said(m2, `musterctl join ${address}`)).toMatch(/^1 .*join with a new token/);
  expect(await said(m2, oldToken)).toMatch(/^1 .*does not belong to the cluster/);
  const newToken = await joinCommand('server');
  const oldSecret = newToken.slice(0, -32) + oldToken.slice(-32);
  expect(await said(m2, oldSecret)).toMatch(/^1 .*this token is wrong/);
  for (const step of ['saving the certificates', 'replacing the keys'])
    await machines.killAt(m2, newToken, step);
  expect(await lab.sh(m2, newToken)).toContain('is a server');
  expect(await lab.sh(m1, 'musterctl accept --dry-run')).toContain(`still open ${nameOf(m3)}.`);
  expect(await lab.sh(m3, newToken)).toContain('is a server now. 3 servers have a vote');
  expect(await lab.sh(m1, 'musterctl accept --yes')).not.toContain('old keys');

  await copyKeys(m2, 'new');
  expect(await readFile(pem('new', 'key'))).not.toEqual(await readFile(pem('disk', 'key')));
  for (const machine of all) {
    expect(await openPorts(machine, 'new')).toBe('7450 7451 7452');
    for (const name of ['disk', 'backup', 'login']) expect(await openPorts(machine, name)).toBe('');
  }
  expect(await lab.sh(m1, 'musterctl certificate list')).toMatch(/^kim .*revoked/m);
  expect(await said(m2, oldToken)).toMatch(/^1 .*has newer keys/);
  expect(await currentPids()).toBe(pids);
});

test('a backup with the old keys is restored only with new ones', async () => {
  const restore = 'musterctl restore /root/old.backup --force --yes';
  expect(await said(m1, restore)).toMatch(/^1 .*add --new-keys/);
  expect(await lab.sh(m1, `${restore} --new-keys`)).toContain('with new keys');
  await untilText(() => said(m2, 'musterctl list-units'), /the cluster has new keys/);
  expect(await lab.sh(m2, await joinCommand('server'))).toContain('is a server now');
  for (const name of ['new', 'backup']) expect(await openPorts(m2, name)).toBe('');
  expect(await currentPids()).toBe(pids);
});

test('recover renews the certificates after those of all servers have expired', async () => {
  const signer = await authorities();
  for (const server of [m1, m2]) {
    const key = await lab.sh(server, `cat ${state}/tls/key.pem`);
    const { cert, etcd } = await certificatesOf(server, key, signer, Date.now() - 400 * 86_400_000);
    await lab.try(server, `cat >${state}/tls/api-cert.pem`, cert);
    await lab.try(server, `cat >${state}/tls/etcd-cert.pem`, etcd?.cert);
    await lab.sh(server, 'systemctl restart muster-etcd musterd');
  }
  expect(await said(m1, 'musterctl list-units')).toMatch(/expired on .*"musterctl recover"/);
  expect(await lab.sh(m1, 'musterctl recover --yes')).toContain('is the only server now');
  expect(await lab.sh(m2, await joinCommand('server'))).toContain('is a server now');
  expect(await currentPids()).toBe(pids);
});
