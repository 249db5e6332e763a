// needs: packaged-etcd
import { createHash } from 'node:crypto';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { unpackBackup } from '@muster/cluster-backup/unpack';
import { unitsInBackup } from '@muster/core/acceptance/backup-contents';
import type { Authorities, Identity } from '@muster/core/model/access';
import { openEtcdAdmin } from '@muster/registry/members/etcd-admin';
import type { EtcdAdmin } from '@muster/registry/members/etcd-admin';
import { RestoredEtcdEditor } from '@muster/registry/members/restored-data';
import { oldCaNoticeFile } from '@muster/servers/notices/old-ca-notices';
import {
  createAuthorities,
  firstServerIdentity,
  issueCertificates,
} from '@muster/trust/certificates';
import { createKey, publicKeyOf } from '@muster/trust/keys';
import { etcdUserOf } from '@muster/trust/names';
import { tlsPaths } from '../../../host/src/config/membership.ts';
import { encodeIdentity } from '../../../registry/src/records/access-codec.ts';
import {
  encodeClusterIdRecord,
  encodePolicy,
  encodePresence,
} from '../../../registry/src/records/codec.ts';
import { get, prefixRange, singleKeyRange, put } from '../../../registry/src/store/store.ts';
import { freePort } from '../../../registry/src/testing/etcd.ts';
import { facts } from '../../../registry/src/testing/fixture.ts';
import { packagedEtcd } from '../../../registry/src/testing/packaged-etcd.ts';
import { replaceKeys } from './new-keys.ts';
import { isolatedEtcdFlags, startEtcdProgram, startPrivateEtcd } from './private-etcd.ts';
import type { RestoreWorkspace } from './private-etcd.ts';
import { stagedStateDirectory, stageSnapshot } from './stage-snapshot.ts';
import type { RestoredEtcdData, StageSnapshotOptions } from './stage-snapshot.ts';
import { unitsOfTrial } from './stage-trial.ts';
import {
  issueServerCertificates,
  machinesInBackup,
  makeOnlyServer,
  workersTooOldForRestore,
} from './take-over.ts';

jest.setTimeout(120_000);

const prefix = '/muster';
const now = Date.now();
const key = createKey();
const origin = { by: 'test', at: now };
const server = { id: 'new', hostname: 'new', address: '127.0.0.1' };
const holderOf = (id: string, role: Identity['role'], address: string | null = null): Identity => ({
  ...firstServerIdentity({ key, machine: { id, hostname: id, address } }, origin),
  role,
});
const holders = {
  m1: holderOf('m1', 'server', '10.0.0.1'),
  present: holderOf('present', 'worker'),
  old: holderOf('old', 'worker'),
  absent: holderOf('absent', 'worker'),
  revoked: { ...holderOf('revoked', 'worker'), revoked: origin },
  kim: holderOf('kim', 'admin'),
};
const notifyKeys = ['/notify', '/notified', '.credentials/.notify'];
let top: string;
let place: RestoreWorkspace;
let authorities: Authorities;
let snapshot: string;
const endings: (() => Promise<void>)[] = [];

/** Fills an etcd as `init` and `join` do, and leaves it full. */
async function fill({ store, users, roster }: EtcdAdmin): Promise<void> {
  const write = (name: string, value: object | string, lease: string | null = null) =>
    store.txn({
      success: [
        put(prefix + name, typeof value === 'string' ? value : JSON.stringify(value), lease),
      ],
    });
  await write('/cluster', encodeClusterIdRecord('c1', 1));
  await write('.ca/authorities', authorities);
  await write('.ca/routes', {});
  await write('.ca/acme', {});
  for (const name of notifyKeys) await write(name, {});
  await write('.ca/token/abc', {});
  await write('/unit/web.service', {});
  await write('/policy', encodePolicy({ placement: 'spread', etcd: 'large', origin }, 'nonce'));
  for (const holder of Object.values(holders)) {
    await write(`/certificate/${holder.name}`, encodeIdentity(holder, 'nonce'));
    if (holder.role === 'worker') await users.addWorker(etcdUserOf(holder), holder.name);
  }
  await users.addServer(etcdUserOf(holders.m1));
  const { lease } = await store.grantLease(600);
  for (const [id, recordVersion] of [
    ['present', 9],
    ['old', 8],
  ] as const) {
    const machine = facts(id, { hostname: id, apiUrl: `https://10.0.1.${recordVersion}:7450` });
    const presence = encodePresence({ ...machine, recordVersion, awaySince: null }, 'token');
    await write(`/machine/${id}`, presence, lease);
  }
  const task = { origin, since: 1, units: 0, bootId: 'b', group: 'default' };
  const reboot = { ...task, type: 'reboot', state: 'rebooting' };
  await write('/maintenance/present', { cordon: { origin }, task: reboot });
  await write('/maintenance/m1', { task: reboot });
  await write('/maintenance/old', { task: { ...task, type: 'drain', state: 'drained' } });
  const m1 = { machine: 'm1', hostname: 'm1', address: '10.0.0.1' };
  await roster.changeServers(() => [{ ...m1, isReady: true, isEndpoint: true, lostMember: null }]);
  await roster.beginDeparture('m1', 'stop');
  await roster.beginDeparture('revoked', 'remove');
  await users.enforce();
  await store.request('raise an alarm', ({ maintenance }) =>
    maintenance.alarm({ action: 1, memberID: '1', alarm: 1 }),
  );
}

beforeAll(async () => {
  top = await mkdtemp(join(tmpdir(), 'muster-stage-'));
  place = { directory: join(top, 'work'), etcd: join(await packagedEtcd(), 'etcd') };
  await mkdir(place.directory);
  authorities = await createAuthorities('m1', now);
  const { child, options } = await startPrivateEtcd(place, { data: join(top, 'm1'), name: 'm1' });
  const admin = openEtcdAdmin({ ...options, prefix });
  await child.until(() => admin.roster.read().then(() => true));
  await fill(admin);
  await admin.store.close();
  await child.end('SIGTERM');
  // This is what `etcdctl snapshot save` writes.
  const database = await readFile(join(top, 'm1/member/snap/db'));
  const path = join(top, 'muster.db');
  await writeFile(path, [database, createHash('sha256').update(database).digest()]);
  snapshot = (await unpackBackup({ ...place, path, identities: [] })).snapshotPath;
});
afterEach(async () => {
  for (const end of endings.splice(0)) await end();
});
afterAll(() => rm(top, { recursive: true }));

async function stage(more: Partial<StageSnapshotOptions> = {}): Promise<RestoredEtcdData> {
  const staged = await stageSnapshot(place, { snapshot, prefix, server, above: 0, now, ...more });
  endings.push(staged.close);
  return staged;
}

/** Starts etcd on the staged files as its service would, and returns a way to connect as a machine. */
async function serveStaged(): Promise<(holder: Identity) => Promise<EtcdAdmin>> {
  const tls = tlsPaths(stagedStateDirectory(place), 'etcd');
  const url = `https://127.0.0.1:${await freePort()}`;
  const child = startEtcdProgram(place, ['etcd'], {
    ...isolatedEtcdFlags,
    'data-dir': join(stagedStateDirectory(place), 'etcd/data'),
    'listen-client-urls': url,
    'advertise-client-urls': url,
    'client-cert-auth': true,
    'trusted-ca-file': tls.ca,
    'cert-file': tls.cert,
    'key-file': tls.key,
  });
  const connect = async (holder: Identity): Promise<EtcdAdmin> => {
    const { etcd } = await issueCertificates(authorities, holder, { publicKey: publicKeyOf(key) });
    const [ca, cert] = [Buffer.from(authorities.etcd.cert), Buffer.from(etcd?.cert ?? '')];
    const admin = openEtcdAdmin({
      endpoints: [url],
      tls: { ca, cert, key: Buffer.from(key) },
      prefix,
    });
    endings.unshift(() => admin.store.close());
    return admin;
  };
  endings.push(() => child.end('SIGKILL'));
  const { roster } = await connect(holders.m1);
  await child.until(() => roster.read().then(() => true));
  return connect;
}

test('a snapshot becomes a cluster with one server, which the former machines can use', async () => {
  const staged = await stage();
  const { saved, id, firstRevision } = staged;
  const holder = await issueServerCertificates(stagedStateDirectory(place), saved, {
    server,
    now,
  });
  const machines = machinesInBackup(saved, server.id);
  expect(machines.map((each) => `${each.id} ${each.address}`)).toEqual([
    'absent null',
    'm1 10.0.0.1',
    'old 10.0.1.8',
    'present 10.0.1.9',
  ]);
  expect(workersTooOldForRestore(saved, machines, new Set(['10.0.1.8']))).toMatchObject([
    { id: 'absent' },
  ]);
  const lockedOut = workersTooOldForRestore(saved, machines, new Set());
  const times = { savedAt: now, at: now, firstRevision };
  const restore = { id, fileHash: null, ...times, server: 'new', machines, isForced: false };
  await makeOnlyServer(staged, {
    revoked: [],
    restore: { ...restore, hold: 'held' },
    server,
    holder,
    lockedOut,
  });
  await staged.close();

  const connect = await serveStaged();
  const { store, roster, members } = await connect(holder);
  expect(await members.list()).toMatchObject([{ peerUrl: 'https://127.0.0.1:7452' }]);
  const { servers, departures, isLarge } = await roster.read();
  // The first value configures the new server's etcd, and the second one all later servers.
  expect([staged.isLarge, isLarge]).toEqual([true, true]);
  expect(servers).toMatchObject([{ machine: 'new', address: '127.0.0.1', isEndpoint: true }]);
  expect([...departures]).toEqual([['revoked', 'remove']]);
  const after = await new RestoredEtcdEditor(store, prefix).read();
  expect(after).toMatchObject({ restore, machines: [], counts: { units: 1 } });
  const { gets } = await store.txn({ success: [get(prefixRange(prefix))] });
  const stored = new Map(gets[0]?.keys.map((each) => [each.key.slice(prefix.length), each]));
  expect(stored.get('/restore')?.modRevision).toBeGreaterThanOrEqual(firstRevision);
  expect(stored.get('/unit/web.service')?.modRevision).toBeLessThan(firstRevision);
  expect(['.ca/routes', '.ca/acme', ...notifyKeys].filter((name) => !stored.has(name))).toEqual([]);
  expect(['.ca/token/abc', '/maintenance/m1'].filter((name) => stored.has(name))).toEqual([]);
  expect(stored.get('/maintenance/present')?.value).toMatch(/^\{"cordon":\{[^}]*\}\},"nonce"/);
  expect(stored.get('/maintenance/old')?.value).toContain('drained');
  // The alarm of the backup would refuse a lease.
  await (await connect(holders.present)).store.grantLease(5);
  await (await connect(holders.present)).roster.read();
  const worker = (await connect(holders.present)).store;
  const readUrls = get(singleKeyRange(`${prefix}.credentials/.notify`));
  for (const op of [readUrls, ...notifyKeys.map((name) => put(prefix + name, '{}'))])
    await expect(worker.txn({ success: [op] })).rejects.toThrow('permission denied');
  for (const unaware of [holders.old, holders.absent])
    await expect((await connect(unaware)).roster.read()).rejects.toThrow('permission denied');
});

test('new keys leave no login, user of etcd or CA of the old data', async () => {
  const staged = await stage();
  const { saved, id, firstRevision, admin, data } = staged;
  const files = stagedStateDirectory(place);
  await issueServerCertificates(files, saved, { server, now });
  await admin.users.addServer('intruder');
  const record = { id, firstRevision, at: now };
  const setup = { config: { state: top }, step: () => undefined };
  await replaceKeys(setup, staged, { files, server, record, survey: { reports: new Map() } });

  const after = await data.read();
  for (const use of ['api', 'etcd'] as const) {
    expect(after?.authorities[use].key).not.toBe(authorities[use].key);
    expect(await readFile(tlsPaths(files, use).ca, 'utf8')).toBe(after?.authorities[use].cert);
  }
  const named = (test: (holder: Identity) => unknown) =>
    after?.holders.filter(test).map(({ name }) => name);
  expect(named((each) => each.revoked)).toEqual(['kim', 'revoked']);
  expect(named((each) => !each.hasOldKeys)).toEqual(['kim', 'new']);
  const { users } = await admin.store.request('list', ({ auth }) => auth.userList());
  expect(users).toEqual(['new.1', 'root']);
  const { gets } = await admin.store.txn({ success: [get(prefixRange(`${prefix}.ca/`))] });
  expect(gets[0]?.keys.map((each) => each.key).join()).not.toMatch(/routes|acme/);
  expect((await oldCaNoticeFile(files).load())?.notices).toMatchObject([
    { ca: authorities.api.cert },
  ]);
});

test('the revision follows the clock, or is above what a machine has seen', async () => {
  const revisionOf = async (more: Partial<StageSnapshotOptions>): Promise<number> => {
    const staged = await stage(more);
    const { revision } = await staged.admin.roster.read();
    await staged.close();
    expect(staged.firstRevision).toBe(revision + 1);
    return revision;
  };
  expect(await revisionOf({})).toBe(now * 1000);
  // The data of a restored cluster is raised to the clock, and not by it.
  const restored = join(top, 'restored.db');
  await writeFile(
    restored,
    await readFile(join(stagedStateDirectory(place), 'etcd/data/member/snap/db')),
  );
  expect(await revisionOf({ snapshot: restored, now: now + 1 })).toBe((now + 1) * 1000);
  expect(await revisionOf({ above: now * 2000 })).toBeGreaterThan(now * 2000);
});

test('data without a cluster, and a file that is no database, are refused', async () => {
  await expect(stage({ prefix: '/other' })).rejects.toThrow('has no cluster below /other');
  await writeFile(join(top, 'noise'), Buffer.alloc(65_536, 'x'));
  await expect(stage({ snapshot: join(top, 'noise') })).rejects.toThrow(
    /^etcdutl cannot use this data \(.+\); .*restore another backup$/,
  );
});

/** Stages the snapshot with these units, each of which has been pinned and has run as a job. */
async function stageWithUnits(
  units: readonly (readonly [project: string, name: string, fleet: string])[],
) {
  const staged = await stage();
  for (const [project, name, fleet] of units) {
    const type = fleet === 'Once=yes' ? 'oneshot' : 'simple';
    const main = name.endsWith('.timer')
      ? '[Timer]\nOnCalendar=daily'
      : `[Service]\nType=${type}\nExecStart=/bin/true`;
    const file = `${main}\n\n[X-Fleet]\n${fleet}\n`;
    const hash = createHash('sha1').update(file).digest('hex');
    const unit = {
      hash,
      desiredState: 'launched',
      restarts: 0,
      project: { name: project, revision: 1 },
      origin,
    };
    const records = {
      [`unit/${name}`]: unit,
      ...(fleet.includes('Sticky=yes') && { [`home/${name}`]: { machine: 'm1' } }),
      [`runs/${name}`]: { runs: [] },
      [`project/${project}`]: { revision: 1, written: 1, unwritten: [], done: [1] },
    };
    const writes = Object.entries(records).map(([path, value]) =>
      put(`${prefix}/${path}`, JSON.stringify(value)),
    );
    await staged.admin.store.txn({ success: [...writes, put(`${prefix}/file/${hash}`, file)] });
  }
  return { data: staged.data, records: await staged.data.snapshot('id') };
}

test('a trial keeps the named projects and the proxy, without timers, alerts or machines', async () => {
  const { data, records } = await stageWithUnits([
    ['proxy', 'proxy.service', 'Global=true\nPorts=80 443\nProxy=haproxy'],
    ['proxy', 'floating-ip.service', 'Global=true'],
    ['shop', 'db.service', 'Sticky=yes'],
    ['shop', 'dump.timer', 'MachineOf=db.service'],
    ['mail', 'mail.service', 'Sticky=yes'],
  ]);
  expect(() => unitsOfTrial(records, ['shpo'])).toThrow('it has mail, proxy and shop');
  expect([...unitsOfTrial(records, ['proxy'])]).toEqual(['proxy.service']);
  await data.reduceToTrial(records, unitsOfTrial(records, ['shop']), authorities);
  const { units, projects, pins, notify, corrupt } = await data.snapshot('id');
  expect([...units.values()].map(({ name, desiredState }) => `${name} ${desiredState}`)).toEqual([
    'db.service launched',
    'dump.timer loaded',
    'proxy.service launched',
  ]);
  expect([...projects.keys()]).toEqual(['proxy', 'shop']);
  expect(pins.get('db.service')?.machine).toBe('m1');
  expect([notify, corrupt, (await data.read())?.holders]).toEqual([null, [], []]);
});

test('the units that need attention on new machines are found', async () => {
  const { records } = await stageWithUnits([
    ['shop', 'db.service', 'Sticky=yes\nBackup=daily'],
    ['shop', 'uploads.service', 'Sticky=yes\nMachineOf=db.service'],
    ['shop', 'migrate.service', 'Once=yes'],
    ['mail', 'mail.service', 'Sticky=yes\nMachineMetadata=mail=yes'],
    ['sync', 'sync.service', 'MachineMetadata=muster-role=server'],
  ]);
  expect(unitsInBackup(records, now)).toEqual({
    backedUp: [
      {
        unit: 'db.service',
        project: 'shop',
        machine: 'm1',
        hasOwnStorage: false,
        lastSuccess: null,
      },
    ],
    unplaced: [],
    notBackedUp: [{ unit: 'mail.service', machine: 'm1' }],
    tied: [{ unit: 'mail.service', option: 'MachineMetadata=mail=yes' }],
    jobs: [{ unit: 'migrate.service', project: 'shop', at: now }],
  });
});
