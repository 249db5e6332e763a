// needs: etcd packaged-etcd
// suite: nightly
import type { ClusterView } from '@muster/core/interfaces/cluster-view';
import type { Assignment } from '@muster/core/model/assignment';
import { StoreFullError } from '@muster/core/runtime/errors';
import { EtcdMaintenance } from '../../../registry/src/members/etcd-maintenance.ts';
import { get, prefixRange, put, remove } from '../../../registry/src/store/store.ts';
import { measureHealth } from '../health/local-server-health.ts';
import { MaintainedServers, until } from '../testing/maintained-servers.ts';

jest.setTimeout(240_000);

let cluster: MaintainedServers;
afterEach(() => cluster.down());

/**
 * Writes until etcd raises its alarm. With one key, all but the last value is history.
 * Larger values leave many free pages, and a different number on each member. One member can then
 * be below 80 % of its quota, or have enough room after a defragmentation alone.
 */
async function fill(keyOf: (i: number) => string, bytes = 50_000): Promise<void> {
  for (let i = 0; ; i += 1) {
    const write = cluster.admin.store.txn({ success: [put(keyOf(i), 'x'.repeat(bytes))] });
    if ((await write.catch((error: unknown) => error)) instanceof StoreFullError) break;
  }
  await expect(cluster.admin.store.grantLease(5)).rejects.toThrow(StoreFullError);
}

async function untilWritable(): Promise<void> {
  await until('the alarm is disarmed', () => cluster.said.some((line) => line.includes('room')));
  // A member that is still too large would raise the alarm again with one of these.
  for (let i = 0; i < 5; i += 1) await cluster.admin.store.txn({ success: [put('/after', 'x')] });
}

const defragmenters = (): string[] =>
  cluster.said.filter((line) => line.includes('defragmenting')).map((line) => line.slice(0, 2));

test('servers without a leader free a full etcd in the order of their ids, also its learner', async () => {
  cluster = await MaintainedServers.up({ voters: 3, hasLearner: true, quotaBytes: 8 << 20 });
  const ids = await Promise.all(
    cluster.servers.map(async (each) => ({
      name: each.name,
      id: BigInt((await cluster.status(each)).id),
    })),
  );
  await fill(() => '/history');
  for (const server of cluster.servers) cluster.maintain(server).leads(false);
  await untilWritable();
  expect(defragmenters()).toEqual(
    ids.toSorted((a, b) => Number(a.id - b.id)).map(({ name }) => name),
  );
  expect(cluster.servers.map(({ restarts }) => restarts)).toEqual([0, 0, 0, 1]);

  // A new musterd also knows when the alarm was last disarmed.
  await cluster.stopLoops();
  await fill(() => '/history');
  const [first] = cluster.servers.map((server) => cluster.maintain(server));
  await until('it waits', async () => JSON.stringify(await first?.plan()).includes('10 minutes'));
  expect((await cluster.status(cluster.server(1))).hasQuotaAlarm).toBe(true);
  // All files are small by now, so only this makes it a problem.
  expect(cluster.server(1).due?.problem).toMatch(/^etcd is full: .*10 minutes/);
});

test('one server frees it alone if the musterd of a second is stopped, and the third is dead', async () => {
  cluster = await MaintainedServers.up({ voters: 3, quotaBytes: 8 << 20 });
  await fill(() => '/history');
  await cluster.server(3).stop();
  cluster.maintain(cluster.server(1), { defragmentTimeoutMs: 500 });
  await untilWritable();
  expect(defragmenters()).toEqual(['m1', 'm1']);
});

test('an etcd that is full of data says so, and recovers when some is removed', async () => {
  cluster = await MaintainedServers.up({ voters: 1, quotaBytes: 8 << 20 });
  const { store } = cluster.admin;
  await fill((i) => `/data/${i}`);
  const maintainer = cluster.maintain(cluster.server(1), { defragmentTimeoutMs: 500 });
  await until('it gives up', async () => JSON.stringify(await maintainer.plan()).includes('80 %'));
  const { gets } = await store.txn({ success: [get(prefixRange('/data/'))] });
  const keys = gets[0]?.keys ?? [];
  await store.txn({ success: keys.slice(keys.length / 2).map(({ key }) => remove(key)) });
  await untilWritable();
});

test('the only server waits for an operator if its pause could stop a unit', async () => {
  cluster = await MaintainedServers.up({ voters: 1, quotaBytes: 80e6 });
  await fill((i) => `/data/${Math.min(i, 53)}`, 1e6);
  const copy = { unit: 'db.service', machine: 'm1', onPartition: 'stop', desiredState: 'launched' };
  const assignments = new Map([['db.service', new Map([['m1', copy as Assignment]])]]);
  const view = async (): Promise<ClusterView> => {
    const real = await cluster.registry.units.cluster();
    return { ...real, snapshot: () => ({ ...real.snapshot(), assignments }) };
  };
  const maintainer = cluster.maintain(cluster.server(1), { view });
  await until('it waits', async () =>
    JSON.stringify(await maintainer.plan()).includes('db.service'),
  );
  expect(defragmenters()).toEqual([]);
  expect(cluster.server(1).due?.problem).toContain('musterctl servers maintain');
  await maintainer.confirm();
  await untilWritable();
  expect(cluster.server(1).due).toBeUndefined();
});

test('a quota that was raised in etcd.env counts only when etcd has started with it', async () => {
  cluster = await MaintainedServers.up({ voters: 1, quotaBytes: 8 << 20 });
  const server = cluster.server(1);
  const own = { machine: server.name, address: server.address, state: server.state };
  const reported = async (): Promise<number | undefined> =>
    (await measureHealth({ ...own, maintenance: cluster.admin.maintenance })).member?.quotaBytes;
  await server.edit((text) => `${text}ETCD_QUOTA_BACKEND_BYTES=${64 << 20}\n`);
  await fill(() => '/history');
  cluster.maintain(server);
  await untilWritable();
  expect([defragmenters(), await reported()]).toEqual([['m1'], 8 << 20]);
  await cluster.tryRestart(server);
  await until('it reports the new quota', async () => (await reported()) === 64 << 20);
});

test('a defragmentation that has failed keeps its reason, and is soon tried again', async () => {
  cluster = await MaintainedServers.up({ voters: 1, quotaBytes: 8 << 20 });
  await fill(() => '/history');
  let attempts = 0;
  class FailingOnce extends EtcdMaintenance {
    override async defragment(endpoint: string): Promise<void> {
      attempts += 1;
      if (attempts === 1) throw new Error('no space left on device');
      await super.defragment(endpoint);
    }
  }
  const admin = { ...cluster.admin, maintenance: new FailingOnce(cluster.admin.store) };
  const maintainer = cluster.maintain(cluster.server(1), { admin, defragmentTimeoutMs: 2000 });
  const reasons = new Set<string>();
  await until('it tries again', async () => {
    const plan = await maintainer.plan();
    if ('why' in plan) reasons.add(plan.why);
    return reasons.size > 1 || attempts > 1;
  });
  expect([...reasons]).toEqual(['etcd is full: no space left on device']);
  await untilWritable();
});
