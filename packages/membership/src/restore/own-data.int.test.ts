// needs: packaged-etcd
import { mkdir, mkdtemp, open, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { openEtcdAdmin } from '@muster/registry/members/etcd-admin';
import type { EtcdAdmin } from '@muster/registry/members/etcd-admin';
import { put } from '../../../registry/src/store/store.ts';
import { freePort } from '../../../registry/src/testing/etcd.ts';
import { packagedEtcd } from '../../../registry/src/testing/packaged-etcd.ts';
import { startEtcdProgram } from './private-etcd.ts';
import type { EtcdProcess, RestoreWorkspace } from './private-etcd.ts';
import { replayRaftLog } from './own-data.ts';

jest.setTimeout(120_000);

let place: RestoreWorkspace;
const children: EtcdProcess[] = [];
/** The revision of the last write that was acknowledged. */
let acknowledged = 0;

async function member(name: string): Promise<{ name: string; client: string; peer: string }> {
  const url = async (): Promise<string> => `http://127.0.0.1:${await freePort()}`;
  return { name, client: await url(), peer: await url() };
}
type Member = Awaited<ReturnType<typeof member>>;

function start({ name, client, peer }: Member, all: readonly Member[], state: string): EtcdProcess {
  const child = startEtcdProgram(place, ['etcd'], {
    name,
    'data-dir': name,
    'listen-client-urls': client,
    'advertise-client-urls': client,
    'listen-peer-urls': peer,
    'initial-advertise-peer-urls': peer,
    'initial-cluster': all.map((each) => `${each.name}=${each.peer}`).join(','),
    'initial-cluster-state': state,
    'strict-reconfig-check': false,
    'snapshot-count': 30,
    // The last writes are then only in the log, however slow the test is.
    'backend-batch-interval': '1h',
  });
  children.push(child);
  return child;
}

async function write({ store }: EtcdAdmin, count: number): Promise<void> {
  for (let i = 0; i < count; i += 1)
    acknowledged = (await store.txn({ success: [put(`/key/${i}`, 'value')] })).revision;
}

beforeAll(async () => {
  const directory = await mkdtemp(join(tmpdir(), 'muster-replay-'));
  place = { directory, etcd: join(await packagedEtcd(), 'etcd') };
  // Each of two voters has every write that was acknowledged.
  const [a, b, learner] = [await member('a'), await member('b'), await member('learner')];
  const [first] = [start(a, [a, b], 'new'), start(b, [a, b], 'new')];
  const admin = openEtcdAdmin({ endpoints: [a.client], prefix: '/muster' });
  await first.until(() => admin.roster.read().then(() => true));
  await admin.members.addLearner(learner.peer);
  const third = start(learner, [a, b, learner], 'existing');
  const hasAll = async (): Promise<boolean> =>
    (await admin.maintenance.status(learner.client)).revision >= acknowledged;
  await third.until(hasAll);
  await write(admin, 100);
  await third.until(hasAll);
  await Promise.all(children.map((child) => child.end('SIGKILL')));
  await admin.store.close();
});
afterAll(async () => {
  await Promise.all(children.map((child) => child.end('SIGKILL')));
  await rm(place.directory, { recursive: true });
});

async function revisionOf(database: string): Promise<number> {
  const status = startEtcdProgram(place, ['etcdutl', 'snapshot', 'status', database], {
    'write-out': 'json',
  });
  return JSON.parse(await status.output()).revision;
}

async function replayed(name: string): Promise<number> {
  const directory = join(place.directory, `work-${name}`);
  await mkdir(directory, { recursive: true });
  return revisionOf(await replayRaftLog({ ...place, directory }, join(place.directory, name)));
}

test.each(['a', 'learner'])('after a SIGKILL, %s has every acknowledged write', async (name) => {
  expect(await revisionOf(join(name, 'member/snap/db'))).toBeLessThan(acknowledged);
  expect(await replayed(name)).toBe(acknowledged);
  expect(await replayed(name)).toBe(acknowledged);
});

test('a record that a power cut has torn costs no write before it', async () => {
  const wal = join(place.directory, 'b/member/wal');
  const path = join(wal, (await readdir(wal)).find((name) => name.endsWith('.wal')) ?? '');
  const segment = await readFile(path);
  const end = Math.ceil((segment.findLastIndex((byte) => byte !== 0) + 1) / 8) * 8;
  const file = await open(path, 'r+');
  // The frame announces 2048 bytes, of which only the first two have reached the disk.
  await file.write(Buffer.from([0, 8, 0, 0, 0, 0, 0, 0, 8, 2]), 0, 10, end);
  await file.close();
  expect(await replayed('b')).toBe(acknowledged);
});
