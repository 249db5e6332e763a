import { createApiClient } from '@muster/client/client';
import type { ApiClient } from '@muster/client/client';
import type { PackageReport } from '@muster/core/model/package-updates';
import { idOf, MadeUpCluster } from '../testing/made-up-cluster.ts';

const dayMs = 86_400_000;
const system = { rebootNeed: 'no', hasApt: true } as const;
let made: MadeUpCluster;
let client: ApiClient;

beforeEach(async () => {
  made = await MadeUpCluster.open(2, 0);
  client = createApiClient({ endpoint: made.endpoint });
  for (const machine of [0, 1]) made.setMachine(machine, { system });
});
afterEach(() => made.api.close());

/** The fixture compares each answer with the OpenAPI document. */
async function read(path: string) {
  const { revision } = made.api.cluster.store;
  return JSON.parse((await made.api.request('GET', `${path}?afterRevision=${revision}`)).text);
}

const recordKey = '/muster/packages/default';

function storedRecord(): object {
  return JSON.parse(made.api.cluster.store.value(recordKey) ?? '');
}

async function report(more: Partial<PackageReport>): Promise<void> {
  const { frozenAt } = (await read('/v1/updates')).packageRollouts[0];
  const packages = { frozenAt, state: 'ready' as const, plan: [], keptBack: [], ...more };
  made.setMachine(1, { system: { ...system, packages } });
}

test.each([
  ['needs apt', { system: { rebootNeed: 'no' } }, { install: 'all' }],
  [
    'add rollback=packages, or --force',
    { system },
    { install: 'all', rollback: false, release: 'forky', upgrade: {} },
  ],
  ['needs a release', { system }, { install: 'all', upgrade: {} }],
  ['needs rollback', { system }, { install: 'all', leavesBootLoader: true }],
  ['rollback= applies', { system }, { rollback: true }],
  ['needs install=all', { system }, { install: 'security', release: 'forky' }],
  ['needs install=all, because', { system }, { release: 'forky' }],
  ['needs install=', { system }, { soakMs: 1000 }],
] as const)('settings are refused with "%s", and nothing is stored', async (why, facts, patch) => {
  made.setMachine(1, facts);
  await read('/v1/updates');
  await expect(client.setUpdates('default', patch)).rejects.toThrow(why);
  const body = await read('/v1/updates');
  expect([body.groups, body.packageRollouts]).toEqual([[], undefined]);
});

test('install= alone brings the rollback and a soak of 12 hours', async () => {
  await client.setUpdates('default', { install: 'all' });
  expect((await read('/v1/updates')).packageRollouts).toMatchObject([
    { soakMs: dayMs / 2, rollback: true, leavesBootLoader: true },
  ]);
});

test('rollback=off is stored, also before install=, until another value replaces it', async () => {
  await client.setUpdates('default', { rollback: false });
  await client.setUpdates('default', { install: 'all' });
  expect((await read('/v1/updates')).packageRollouts[0]).not.toHaveProperty('rollback');
  expect(storedRecord()).toHaveProperty('isRollbackOff', true);
  await client.setUpdates('default', { rollback: true });
  expect(storedRecord()).not.toHaveProperty('isRollbackOff');
});

test('other settings leave install= alone, and off removes it', async () => {
  await client.setUpdates('default', { install: 'security', soakMs: 5000 });
  await client.setUpdates('default', { slots: 2 });
  expect((await read('/v1/updates')).packageRollouts).toMatchObject([
    { group: 'default', install: 'security', soakMs: 5000, stage: 'downloading' },
  ]);
  await expect(client.actOnPackages('default', 'accept')).rejects.toThrow('no machine');
  await client.setUpdates('default', { isPaused: true });
  await expect(client.actOnPackages('default', 'start')).rejects.toThrow('updates resume');
  await client.setUpdates('default', null);
  expect(await read('/v1/updates')).not.toHaveProperty('packageRollouts');
  await expect(client.actOnPackages('default', 'start')).rejects.toThrow('installs no packages');
});

test('rollback=off makes the machines decide again about an upgrade that waits', async () => {
  await client.setUpdates('default', { install: 'all', rollback: true });
  const waiting = { ...storedRecord(), release: 'forky', upgrade: {} };
  made.api.cluster.store.put(recordKey, JSON.stringify(waiting));
  await read('/v1/updates');
  await client.setUpdates('default', { rollback: false });
  expect(storedRecord()).toMatchObject({ release: 'forky', needsFreeze: true });
});

test('install=off keeps the other settings of packages', async () => {
  const settings = { install: 'all', soakMs: 5000, release: 'forky', rollback: true } as const;
  await client.setUpdates('default', settings);
  await client.setUpdates('default', { install: null });
  expect(await read('/v1/updates')).not.toHaveProperty('packageRollouts');
  await client.setUpdates('default', { install: 'all' });
  expect((await read('/v1/updates')).packageRollouts).toMatchObject([settings]);
});

test('rollback=packages outlasts other settings, is off for 0.5.0, and yields to rollback=on', async () => {
  const packages = { rollback: true, leavesBootLoader: true };
  await client.setUpdates('default', { install: 'all', ...packages });
  await client.setUpdates('default', { soakMs: 5000 });
  expect((await read('/v1/updates')).packageRollouts).toMatchObject([packages]);
  expect(storedRecord()).not.toHaveProperty('rollback');
  await client.setUpdates('default', { rollback: true });
  expect(storedRecord()).toHaveProperty('rollback', true);
  expect((await read('/v1/updates')).packageRollouts[0]).not.toHaveProperty('leavesBootLoader');
});

test.each([
  [[], { state: 'kept' }],
  [[], { state: 'none', refusal: 'its system is not supported' }],
  [
    [{ code: 'rollback-lost', why: expect.stringContaining('dpkg') }],
    { state: 'kept', refusal: 'dpkg has run' },
  ],
] as const)('the problems are %j if a soaking machine reports %j', async (problems, undo) => {
  await client.setUpdates('default', { install: 'all', rollback: true });
  const soak = { bootId: 'b', forgiven: [], since: Date.now() };
  const canary = { machine: idOf(1), packages: { app: '2' }, excused: [], soak };
  made.api.cluster.store.put(recordKey, JSON.stringify({ ...storedRecord(), canary }));
  await report({ state: 'booted', undo });
  expect((await read('/v1/causes')).causes).toMatchObject(problems);
});

test('a source that was left out is shown, and becomes a problem after a day', async () => {
  await client.setUpdates('default', { install: 'all' });
  await report({ sourceError: 'vendor: 404', failingSince: daysAgo(2) });
  expect((await read('/v1/updates')).machines[1]).toMatchObject({
    state: 'unknown',
    packages: { sourceError: 'vendor: 404' },
  });
  expect((await read('/v1/causes')).causes).toMatchObject([
    { code: 'apt-failing', why: 'vendor: 404' },
  ]);
});

test('a machine whose download has failed does not count as current', async () => {
  await client.setUpdates('default', { install: 'all' });
  await report({ state: 'unavailable', error: 'E: no route' });
  expect((await read('/v1/updates')).machines[1]).toMatchObject({
    state: 'unknown',
    why: expect.stringContaining('E: no route'),
  });
});

const plan = [{ name: 'libssl3', from: '1', to: '2', isSecurity: true as const }];
const daysAgo = (days: number): number => Math.round(Date.now() - days * dayMs);

test.each([
  [[], null, { plan, securitySince: daysAgo(2), failingSince: daysAgo(0.5) }],
  [['updates-overdue'], null, { plan, securitySince: daysAgo(4) }],
  [[], 'Sat 02:00/4h', { plan, securitySince: daysAgo(14) }],
  [['updates-overdue'], 'Sat 02:00/4h', { plan, securitySince: daysAgo(16) }],
  [['apt-failing'], null, { failingSince: daysAgo(2) }],
  [['updates-no-room'], null, { bootShortage: 'the new kernel needs 16 MB in /boot' }],
  [['updates-no-room'], null, { isDiskFull: true as const, failingSince: daysAgo(2) }],
  [['unattended-upgrades'], null, { isUnattended: true as const }],
])('the problems are %j with the window %s', async (codes, window, facts) => {
  await client.setUpdates('default', { install: 'all', window });
  await report(facts);
  const expected = codes.map((code) => ({ code, machines: [idOf(1)] }));
  expect((await read('/v1/causes')).causes).toMatchObject(expected);
  await client.setUpdates('default', { install: null });
  expect((await read('/v1/causes')).causes).toEqual([]);
});

test('neither a destroyed sticky unit nor a target is named as a limit of the rollback', async () => {
  await client.setUpdates('default', { install: 'all' });
  made.addUnit('db.service', 1, { fleet: 'Sticky=yes' });
  made.addUnit('together.target', 1, { fleet: 'Sticky=yes' });
  for (const unit of ['db.service', 'destroyed.service', 'together.target'])
    made.api.cluster.store.put(`/muster/home/${unit}`, JSON.stringify({ machine: idOf(1) }));
  await report({ undo: { state: 'none' } });
  expect((await read('/v1/updates')).machines[1].packages.undo.stickyUnits).toEqual(['db.service']);
});

test('a new machine is told when it gets its updates', async () => {
  await client.setUpdates('default', { install: 'all' });
  made.setMachine(2, { system });
  expect((await read('/v1/updates')).machines).toContainEqual(
    expect.objectContaining({ machine: idOf(2), why: expect.stringContaining('within 6 hours') }),
  );
});

test('no restart is advised while dpkg runs', async () => {
  const outdated = {
    units: [{ name: 'muster-etcd.service', file: '/usr/lib/libc.so' }],
    omitted: 0,
  };
  const packages = { frozenAt: 1, state: 'installing', plan: [], keptBack: [] } as const;
  made.setMachine(0, { system: { ...system, outdated } });
  made.setMachine(1, { system: { ...system, outdated, packages } });
  expect((await read('/v1/updates')).outdated.units).toMatchObject([{ machines: [idOf(0)] }]);
});

describe('a release upgrade', () => {
  const settings = { install: 'all', rollback: true, release: 'trixie' } as const;
  const rollout = async () => (await read('/v1/updates')).packageRollouts[0];

  test('is not begun by a release alone', async () => {
    await client.setUpdates('default', settings);
    expect(await rollout()).not.toHaveProperty('upgrade');
    await client.setUpdates('default', { release: 'trixie', upgrade: {} });
    await client.setUpdates('default', { release: 'trixie' });
    expect((await rollout()).upgrade).toEqual({});
    await client.setUpdates('default', { release: 'forky' });
    expect(await rollout()).not.toHaveProperty('upgrade');
  });

  test.each([{ release: null }, { install: null }, { install: 'security' }] as const)(
    'is cancelled by %j',
    async (patch) => {
      await client.setUpdates('default', {
        ...settings,
        rollback: false,
        upgrade: { isForced: true },
      });
      await client.setUpdates('default', patch);
      await client.setUpdates('default', { install: 'all' });
      const { release, upgrade } = await rollout();
      expect([release, upgrade]).toEqual([undefined, undefined]);
    },
  );
});
