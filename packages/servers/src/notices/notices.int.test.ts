// needs: unshare packaged-etcd
// suite: nightly
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createApiClient } from '@muster/client/client';
import type { RestoreNotice } from '@muster/core/recovery/notice';
import { createKey } from '@muster/trust/keys';
import { sharedMachineTlsName, serverUrl } from '@muster/trust/names';
import { encodeIdentity } from '../../../registry/src/records/access-codec.ts';
import { encodeRestore } from '../../../registry/src/records/restore-codec.ts';
import { get, singleKeyRange, put } from '../../../registry/src/store/store.ts';
import { until } from '../../../registry/src/testing/fixture.ts';
import { writeFileAtomically } from '../../../host/src/state-files/atomic-file.ts';
import { clusterId, LoopbackMembers } from '../testing/loopback-members.ts';
import type { Member } from '../testing/loopback-members.ts';
import { sendRestoreNotice } from './ask-machines.ts';
import { signRestoreNotice } from './signed-notice.ts';

jest.setTimeout(180_000);

let members: LoopbackMembers;
let old: Member;
let worker: Member;
let fresh: Member;

beforeEach(async () => {
  members = await LoopbackMembers.open();
  old = await members.add('server');
  worker = await members.add('worker', old);
  fresh = await members.add('server');
  await members.found(old, [worker]);
  // A worker without an agent is never present, so the server would not learn its address.
  const machines = [{ id: worker.id, address: worker.address }];
  await writeFileAtomically(join(old.state, 'machines.json'), JSON.stringify({ machines }), 0o600);
  await Promise.all([old.daemon.start(), worker.daemon.start()]);
  await Promise.all([untilWorking(old), untilWorking(worker)]);
});
afterEach(() => members.close());

/** Waits for up to a minute, which is longer than any timer of notices. */
async function eventually<T>(what: string, check: () => Promise<T | null | false>): Promise<T> {
  const paced = async (): Promise<T | null | false> => {
    await new Promise((resolve) => setTimeout(resolve, 250));
    return check();
  };
  for (let attempt = 1; attempt < 4; attempt += 1) {
    const found = await until(what, paced).catch(() => null);
    if (found !== null) return found;
  }
  return until(what, paced);
}

const untilWorking = (member: Member, restore?: string): Promise<boolean> =>
  eventually('the store to work', async () => {
    const answer = await members.ask(member, fresh);
    return answer?.isStoreWorking === true && answer.restore?.id === restore;
  });

const hasTwoClusters = async ({ client }: Member): Promise<boolean> =>
  (await client.problems()).causes.some(({ code }) => code === 'two-clusters');

/** Does what systemd does when musterd has ended by itself. */
async function restartAfterExit({ daemon }: Member): Promise<void> {
  expect(await daemon.exit()).toBe(0);
  daemon.lines.length = 0;
  await daemon.start();
}

function noticeOf(changes: Partial<RestoreNotice> = {}): RestoreNotice {
  const restore = { id: 'r', firstRevision: 1e15, server: fresh.id, isForced: true };
  const at = Date.now();
  return {
    cluster: clusterId,
    restore,
    isHeld: true,
    servers: [fresh.address],
    revision: 1e15,
    at,
    ...changes,
  };
}

test('a worker follows a restore, and the old only server steps down when it boots', async () => {
  await old.daemon.stop();
  await members.killEtcd(old);
  const acted = (await members.ask(worker, fresh))?.revision;
  const restore = await members.restore(fresh, [old, worker]);
  await fresh.daemon.start();
  await restartAfterExit(worker);
  await untilWorking(worker, restore.id);
  expect(await members.ask(worker, fresh)).toMatchObject({
    machine: worker.id,
    role: 'worker',
    servers: [fresh.address],
    revision: acted,
    notice: { restore: { id: restore.id }, servers: [fresh.address] },
  });

  // The new cluster forgets the old server, and its own server is off, so only the worker can tell.
  const revoked = encodeIdentity({ ...old.holder, revoked: { by: 'test' } }, 'nonce');
  const records = [
    put(`/muster/certificate/${old.id}`, revoked),
    put('/muster/restore', encodeRestore({ ...restore, hold: 'over' })),
  ];
  await members.atEtcd(fresh, ({ store }) => store.txn({ success: records }));
  await eventually('the end of the hold to count', async () => {
    return ((await members.ask(worker, fresh))?.revision ?? 0) >= restore.firstRevision;
  });
  await fresh.daemon.stop();
  expect(await members.ask(worker, old)).toMatchObject({ cluster: null, servers: [], notice: {} });
  const signed = signRestoreNotice(noticeOf({ restore: null }), members.authorities.api.key);
  expect(
    await sendRestoreNotice(worker.address, signed, { tls: old.tls, limitMs: 5000 }),
  ).toBeNull();

  const remedy = `musterctl join ${fresh.address}`;
  await members.startEtcd(old);
  const leaderKey = (): Promise<number | undefined> =>
    members.atEtcd(old, async ({ store }) => {
      return (await store.txn({ success: [get(singleKeyRange('/muster/leader'))] })).gets[0]?.keys
        .length;
    });
  for (const isWorkerOn of [true, false]) {
    if (!isWorkerOn) await worker.daemon.stop();
    old.forgetBoot();
    old.daemon.lines.length = 0;
    await old.daemon.start();
    expect((await old.client.version()).standing).toContain(remedy);
    await expect(old.client.problems()).rejects.toThrow(remedy);
    await old.daemon.says(({ msg }) => msg.startsWith('etcd is not trusted'));
    await until('etcd to be stopped', () => /stop .*muster-etcd/.test(old.systemctlCalls()));
    expect(await leaderKey()).toBe(0);
    await old.daemon.stop();
  }
  const unit = readFileSync(
    join(import.meta.dirname, '../../../../packaging/muster-etcd.service'),
    'utf8',
  );
  const barriers = [...unit.matchAll(/^ConditionPathExists=!\/var\/lib\/muster\/(.*)$/gm)];
  expect(barriers.filter(([, name = '']) => existsSync(join(old.state, name)))).toHaveLength(1);
});

test('both sides show two clusters until one is gone, and no machine changes', async () => {
  await members.restore(fresh, [old, worker]);
  await fresh.daemon.start();
  await eventually('the new side to show it', () => hasTwoClusters(fresh));
  await eventually('the old side to show it', () => hasTwoClusters(old));
  for (const member of [old, worker]) {
    const unchanged = { isStoreWorking: true, restore: null, notice: null, servers: [old.address] };
    expect(await members.ask(member, fresh)).toMatchObject(unchanged);
  }
  await fresh.daemon.stop();
  await eventually('the cause to end', async () => !(await hasTwoClusters(old)));
});

test('only a right signature and a server make a machine follow, with --force even if its store works', async () => {
  const send = (caller: Member, key: string): Promise<string> => {
    const tls = { ...caller.tls, servername: sharedMachineTlsName };
    const client = createApiClient({ endpoint: serverUrl(worker.address), tls });
    return client.sendNotice(signRestoreNotice(noticeOf(), key), new AbortController().signal);
  };
  await expect(send(fresh, createKey())).rejects.toThrow('not signed by the CA');
  await expect(send(fresh, fresh.tls.key)).rejects.toThrow('not signed by the CA');
  await expect(send(worker, members.authorities.api.key)).rejects.toMatchObject({ status: 403 });
  expect(await members.ask(old, worker)).toBeNull();
  expect(await members.ask(worker, fresh)).toMatchObject({ restore: null, notice: null });
  expect(await members.ask(old, fresh)).toMatchObject({
    health: { machine: old.id },
    data: { raftIndex: expect.any(Number) },
  });

  const restore = await members.restore(fresh, [old, worker], { isForced: true });
  await fresh.daemon.start();
  await restartAfterExit(worker);
  await untilWorking(worker, restore.id);
  await until('etcd to be stopped', () => /stop .*muster-etcd/.test(old.systemctlCalls()));
  expect((await old.client.version()).standing).not.toContain('leads');
  expect(await members.ask(old, fresh)).toMatchObject({ isStoreWorking: false });
});
