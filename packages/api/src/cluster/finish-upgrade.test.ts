import { createApiClient } from '@muster/client/client';
import { finishUpgradeWhenComplete } from '@muster/control/cluster/finish-upgrade';
import { previousRelease, recordVersion } from '@muster/core/model/releases';
import { rollbackSetting } from '@muster/core/updates/package-undo';
import { createKey } from '@muster/trust/keys';
import { joinCluster } from '../../../client/src/join-cluster.ts';
import { openFakeRegistry, silentLog } from '../../../registry/src/fake-registry.ts';
import { encodeAssignment, encodeClusterIdRecord } from '../../../registry/src/records/codec.ts';
import { encodePackageUpdates } from '../../../registry/src/records/package-codec.ts';
import { encodeRestore } from '../../../registry/src/records/restore-codec.ts';
import { realClock } from '../../../registry/src/store/real-clock.ts';
import { remove } from '../../../registry/src/store/store.ts';
import { hashOf, until } from '../../../registry/src/testing/fixture.ts';
import { firstId, TrustedCluster } from '../testing/trusted-cluster.ts';

const second = 'b'.repeat(32);
const previous = { recordVersion: previousRelease.recordVersion };
let cluster: TrustedCluster;

const put = (path: string, value: string) => cluster.placed.store.put(`/muster/${path}`, value);
const removeKey = (path: string) =>
  cluster.placed.store.connect('the test').txn({ success: [remove(`/muster/${path}`)] });
const lead = (version: number) =>
  put('leader', JSON.stringify({ machine: firstId, apiUrl: null, recordVersion: version }));

async function snapshot() {
  const view = await cluster.placed.units.cluster();
  await view.refresh(5000);
  return view.snapshot();
}

/** Does what a new musterd does on a machine that has no presence. */
async function startWithoutAgent(machineId: string): Promise<void> {
  const registry = openFakeRegistry(cluster.placed.store, { machineId });
  await registry.reportRelease('0.8.0');
  await registry.close();
}

/** Runs one pass of the leader, and returns the format of the store after it. */
async function leaderPass(saveLastBackup?: () => Promise<void>): Promise<number> {
  await snapshot();
  const ended = new AbortController();
  const clock = { ...realClock(), sleep: async () => ended.abort() };
  const access = { role: 'server', registry: cluster.registry.access } as const;
  const context = { units: cluster.placed.units, access, saveLastBackup, clock, log: silentLog() };
  await finishUpgradeWhenComplete(context, await context.units.cluster(), ended.signal);
  return (await snapshot()).format;
}

async function waitsFor(client = cluster.root): Promise<string[]> {
  await snapshot();
  const { upgradeWaitsFor = [] } = await client.problems();
  return upgradeWaitsFor.map(({ code, text }) => `${code}: ${text}`);
}

function restore(hold: 'held' | 'over'): void {
  const facts = { id: 'r', fileHash: null, server: firstId, machines: [], isForced: false };
  put('restore', encodeRestore({ ...facts, savedAt: 1, at: 2, hold, firstRevision: 1 }));
}

beforeEach(async () => {
  cluster = await TrustedCluster.open();
  const { clusterId, format } = await snapshot();
  if (format !== 2) throw new Error(`a new cluster has format ${format}`);
  put('cluster', encodeClusterIdRecord(clusterId, 1));
  lead(recordVersion);
});
afterEach(() => cluster.close());

test('the leader saves a backup and raises the format, after which no release is reported', async () => {
  const formatsAtBackup: number[] = [];
  const save = async () => void formatsAtBackup.push((await snapshot()).format);
  expect(await waitsFor()).toEqual([expect.stringMatching(/^leader: /)]);

  expect(await leaderPass(save)).toBe(2);
  expect(await waitsFor()).toEqual([]);

  await leaderPass(save);
  await startWithoutAgent(second);
  expect(formatsAtBackup).toEqual([1]);
  expect((await snapshot()).runningReleases.size).toBe(0);
});

test.each([
  ['packages', {}],
  ['off', { isRollbackOff: true }],
  ['on', { rollback: true }],
] as const)(
  'the step leaves rollback=%s for the stored %j, and keeps the soak',
  async (value, stored) => {
    const updates = { soakMs: 5, frozenAt: 1, machines: [], begun: [], soaked: {}, ...stored };
    put('packages/default', encodePackageUpdates({ ...updates, install: 'all' }, 'n'));
    expect(await leaderPass()).toBe(2);
    const after = (await snapshot()).packageUpdates.get('default');
    expect([after && rollbackSetting(after), after?.soakMs]).toEqual([value, 5]);
  },
);

test('a failed backup holds the step up', async () => {
  expect(await leaderPass(() => Promise.reject(new Error('the disk is full')))).toBe(1);
});

test('a machine that appears during the backup holds the step up', async () => {
  const save = async () => {
    cluster.placed.addMachine(second, '10.0.0.2', previous);
    await snapshot();
  };
  expect(await leaderPass(save)).toBe(1);
});

const assignment = {
  unit: 'a.service',
  machine: second,
  hash: hashOf('a'),
  desiredState: 'launched',
  restarts: 0,
  incarnation: 1,
  role: 'holder',
  reason: 'least loaded',
} as const;

test.each<[string, string, () => unknown]>([
  ['a certificate', 'host-bb', () => cluster.enrol('server', second)],
  [
    'an assignment',
    second,
    () => put(`assignment/${second}/a.service`, encodeAssignment(assignment, 'n')),
  ],
])(
  'a machine with only %s holds the step up until it reports its release',
  async (_, name, add) => {
    await add();
    expect(await leaderPass()).toBe(1);
    await until(
      'its name',
      async () => (await waitsFor()).join() === `machines: the new musterd on ${name}`,
    );

    await startWithoutAgent(second);
    expect(await leaderPass()).toBe(2);
  },
);

test('people, and a machine that was forgotten, do not hold the step up', async () => {
  await cluster.enrol('admin', 'laptop');
  await cluster.enrol('worker', second);
  await cluster.root.forgetMachine(second);
  expect(await leaderPass()).toBe(2);
});

test('a machine that is off or stopped holds the step up, because it may have gone back', async () => {
  await cluster.enrol('worker', second);
  await startWithoutAgent(second);
  cluster.placed.store.expireLease(second);
  expect(await leaderPass()).toBe(1);

  cluster.placed.addMachine(second, null, { awaySince: 1 });
  expect(await leaderPass()).toBe(1);

  cluster.placed.addMachine(second, null);
  expect(await leaderPass()).toBe(2);
});

test('the presence of a machine that has just gone back counts, and not its last report', async () => {
  await startWithoutAgent(second);
  cluster.placed.addMachine(second, null, previous);
  expect(await leaderPass()).toBe(1);
});

test.each(['an update', 'old files'])(
  '%s on a machine can bring the previous release back',
  async (what) => {
    const updates = { soakMs: 0, frozenAt: 1, machines: [firstId], soaked: {} };
    const report = { frozenAt: 1, state: 'booted', plan: [], keptBack: [] } as const;
    const set = (isOn: boolean): void => {
      const begun = isOn && what === 'an update' ? [firstId] : [];
      put('packages/default', encodePackageUpdates({ ...updates, begun }, 'n'));
      const undo = { state: isOn && what === 'old files' ? 'kept' : 'none' } as const;
      const system = {
        rebootNeed: 'no',
        version: '13',
        kernel: '6',
        packages: { ...report, undo },
      } as const;
      cluster.placed.addMachine(firstId, null, { system });
    };

    set(true);
    expect(await leaderPass()).toBe(1);
    expect(await waitsFor()).toEqual([expect.stringMatching(/^packages: /)]);
    set(false);
    expect(await leaderPass()).toBe(2);
  },
);

test('after a restore, the step waits for accept', async () => {
  restore('held');
  expect(await leaderPass()).toBe(1);
  expect(await waitsFor()).toEqual([expect.stringMatching(/^restore: /)]);

  restore('over');
  expect(await leaderPass()).toBe(2);
});

test('the previous release joins only before the step, and an earlier one never', async () => {
  const join = async (details: Record<string, number>) => {
    const { token } = await cluster.root.createToken({ role: 'worker' });
    const machine = { id: second, hostname: 'm2', address: '127.0.0.2' };
    await joinCluster({
      addresses: [cluster.first.url],
      token,
      key: createKey(),
      machine,
      details,
    });
  };
  const refused = { code: 'older-version' };
  await expect(join({})).rejects.toMatchObject(refused);
  await expect(join({ recordVersion: previous.recordVersion - 1 })).rejects.toMatchObject(refused);
  await join(previous);

  await cluster.root.forgetMachine(second);
  expect(await leaderPass()).toBe(2);
  await expect(join(previous)).rejects.toMatchObject(refused);
});

test('in a cluster that was made by hand, the operator confirms the step', async () => {
  const { socket } = await cluster.serve(second, null, cluster.first.tls);
  const byHand = createApiClient({ endpoint: `unix:${socket}` });
  const notNow = (text: string) => ({ code: 'not-now', message: expect.stringContaining(text) });
  cluster.placed.addMachine(second, null, previous);
  await expect(byHand.finishUpgrade()).rejects.toMatchObject(notNow('the new musterd on'));

  cluster.placed.addMachine(second, null);
  expect(await waitsFor(byHand)).toEqual([expect.stringMatching(/^confirmation: /)]);
  await expect(cluster.root.finishUpgrade()).rejects.toMatchObject(notNow('waits for the leader'));
  lead(previous.recordVersion);
  await expect(byHand.finishUpgrade()).rejects.toMatchObject(notNow('the new musterd on'));
  await removeKey('leader');
  await expect(byHand.finishUpgrade()).rejects.toMatchObject(notNow('no leader'));

  lead(recordVersion);
  const updates = { soakMs: 5, frozenAt: 1, machines: [], begun: [], soaked: {} };
  put('packages/default', encodePackageUpdates(updates, 'n'));
  expect(await byHand.finishUpgrade()).toEqual({ format: 2 });
  expect((await snapshot()).packageUpdates.get('default')?.rollback).toBe(true);
  expect(await waitsFor(byHand)).toEqual([]);
  expect(await byHand.finishUpgrade()).toEqual({ format: 2 });
});

test('a leader whose term is over cannot raise the format', async () => {
  const createRevision = (await snapshot()).leader?.createRevision ?? 0;
  await removeKey('leader');
  lead(previous.recordVersion);
  const written = await cluster.placed.units.upgrade.raiseFormat({ createRevision });
  expect([written.type, (await snapshot()).format]).toEqual(['conflict', 1]);
});

test('status names a machine from before the previous release', async () => {
  const tooOld = async (version: number) => {
    cluster.placed.addMachine(second, null, { recordVersion: version });
    await snapshot();
    return (await cluster.root.problems()).causes.filter(({ code }) => code === 'machine-too-old');
  };
  expect(await tooOld(previous.recordVersion)).toEqual([]);
  expect(await tooOld(previous.recordVersion - 1)).toMatchObject([{ machines: [second] }]);
});
