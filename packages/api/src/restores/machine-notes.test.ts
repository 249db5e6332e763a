import { createApiClient } from '@muster/client/client';
import type { ApiClient } from '@muster/client/client';
import { setCredential } from '@muster/control/credentials/write-credential';
import type { MachineNotes } from '@muster/core/model/machine-notes';
import { recordVersion } from '@muster/core/model/releases';
import { ApiFixture, here } from '../testing/fixture.ts';

const [other, gone] = ['b'.repeat(32), 'c'.repeat(32)];
const db = 'db.service';
let api: ApiFixture;
let client: ApiClient;
/** A revision between the backup and the restore. */
let later: number;

/** The backup has the credential `key`, and a sticky unit on this machine, which has rebooted. */
beforeEach(async () => {
  api = await ApiFixture.open();
  client = createApiClient({ endpoint: `unix:${api.socketPath}` });
  for (const id of [here, other]) api.cluster.addMachine(id, null, { recordVersion });
  const file = '[Service]\nExecStart=/bin/db\n[X-Fleet]\nSticky=yes\n';
  await client.writeUnits([{ name: db, desiredState: 'launched', file }]);
  await api.cluster.assign(db, here);
  await api.request('PUT', '/v1/credentials/key', { body: { value: btoa('old') } });
  api.cluster.store.put(`/muster/home/${db}`, JSON.stringify({ machine: here }));
  later = api.cluster.store.revision + 1;
  api.cluster.addMachine(other, null, { recordVersion });
  await api.cluster.restore();
});
afterEach(() => api.close());

async function note(id: string, some: Partial<MachineNotes>, hold: 'held' | 'over' = 'held') {
  const notes = { homes: [], credentials: [], runs: [], ...some };
  api.cluster.addMachine(id, null, { recordVersion, notes });
  await api.cluster.restore({ hold });
  return client.restore();
}

const dataOn = (machine: string, unit = db, revision = later) => ({
  homes: [{ unit, machine, revision }],
});
const codes = async (): Promise<string[]> =>
  (await client.problems()).causes.map(({ code }) => code);
const value = async () => (await api.cluster.units.credentials.read('key'))?.value.toString();

describe('a sticky unit', () => {
  test('has a warning only while its machine has no note of it, or another is missing', async () => {
    const copy = { unit: db, machine: here, outcome: 'starts' };
    expect((await client.restore()).copies).toEqual([{ ...copy, mayHaveOldData: true }]);
    const body = await note(here, dataOn(here, db, later - 1));
    expect([body.copies, body.stickyData]).toEqual([[copy], []]);
    await api.cluster.restore({
      machines: [{ id: gone, hostname: 'm3', role: 'worker', address: null }],
    });
    expect((await client.restore()).copies).toEqual([{ ...copy, mayHaveOldData: true }]);
  });

  test('starts where its data have moved', async () => {
    expect(await note(other, dataOn(other))).toMatchObject({
      copies: [{ unit: db, machine: other, outcome: 'starts' }],
      stickyData: [{ unit: db, machine: other, inBackup: here, follows: true }],
    });
  });

  test('waits for a missing machine to which it was handed over', async () => {
    expect((await note(here, dataOn(gone))).copies).toEqual([
      { unit: db, machine: gone, outcome: 'waits' },
    ]);
  });

  test('is named if the backup lacks it, unless its name is invalid', async () => {
    const pins = ['new.service', '../unit/x.service'].flatMap((unit) => dataOn(other, unit).homes);
    expect((await note(other, { homes: pins })).stickyData).toEqual([
      { unit: 'new.service', machine: other, inBackup: null, follows: true },
    ]);
  });

  test('is not taken from a pinned machine that runs it, and is a problem until a move decides', async () => {
    api.cluster.report(await api.cluster.assign(db, here));
    expect((await note(other, dataOn(other))).stickyData).toMatchObject([{ follows: false }]);
    await api.cluster.restore({ hold: 'over' });
    expect(await codes()).toContain('sticky-data-old');
    await api.request('POST', `/v1/units/${db}/move`, { body: { machine: here } });
    await api.cluster.restore();
    expect(await codes()).not.toContain('sticky-data-old');
  });

  test('is not placed on old data if the note comes after the hold', async () => {
    const key = `/muster/assignment/${here}/${db}`;
    await api.cluster.store.connect('the test').txn({ success: [{ type: 'delete', key }] });
    await note(other, dataOn(other), 'over');
    expect(JSON.stringify(await client.explain(db))).toContain('its data have moved to');
  });
});

describe('a newer credential', () => {
  const newer = () => ({ credentials: [{ name: 'key', revision: later }] });

  test('is named until an admin stores it', async () => {
    expect((await note(here, newer())).credentials).toEqual([
      { name: 'key', machines: [here], isInBackup: true },
    ]);
    expect(await value()).toBe('old');
    const body = { value: btoa('new'), restart: false };
    await api.request('PUT', '/v1/credentials/key', { body });
    await api.cluster.restore();
    expect([await value(), (await client.restore()).credentials]).toEqual(['new', []]);
  });

  test('that muster has issued for a route can only be reverted', async () => {
    const [name, unknown] = ['route-acme.shop.example', 'route-acme.new.example'];
    const write = { name, value: Buffer.from('pem'), origin: { by: 'muster' } };
    await setCredential(api.cluster.units, {
      ...write,
      restartsUnits: false,
      keepsPrevious: false,
    });
    const revision = api.cluster.store.revision + 1;
    await note(
      other,
      { credentials: [name, unknown].map((each) => ({ name: each, revision })) },
      'over',
    );
    expect(
      (await client.problems()).causes.filter(({ code }) => code === 'credential-kept'),
    ).toMatchObject([
      {
        remedy: `To let the backup win, which loses the newer value: musterctl accept --replace ${name}`,
      },
    ]);
    await client.releaseKept([], [name]);
    await api.cluster.restore();
    expect(await codes()).not.toContain('credential-kept');
  });

  test.each([
    ['the backup wins', () => client.releaseKept([], ['key'])],
    [
      'the old value is set',
      () => api.request('PUT', '/v1/credentials/key', { body: { value: btoa('old') } }),
    ],
  ])('is a problem until %s, which restarts its units', async (_, settle) => {
    await note(other, newer(), 'over');
    expect(await codes()).toContain('credential-kept');
    await settle();
    await api.cluster.restore();
    expect(await codes()).not.toContain('credential-kept');
    expect(await value()).toBe('old');
    expect((await api.cluster.units.credentials.record('key'))?.restartRevision).toBeGreaterThan(
      later,
    );
  });
});

test('a job that has run since the backup is named by accept and by the next plan', async () => {
  const name = 'migrate.service';
  expect((await note(other, { runs: [{ name, revision: later }] })).jobs).toEqual([name]);
  await api.cluster.restore({ hold: 'over', fileHash: 'file' });
  const file = '[Service]\nType=oneshot\nExecStart=/bin/true\n[X-Fleet]\nOnce=yes\n';
  const plan = await client.planProject('shop', {
    units: [{ name, desiredState: 'launched', file }],
  });
  expect(plan.changes[0]?.warnings).toEqual([expect.stringContaining('if this job has run since')]);
});

test('a finished job that is kept has not ended by mistake', async () => {
  const order = {
    desiredState: 'launched',
    hash: 'a'.repeat(40),
    restarts: 0,
    modRevision: 0,
  } as const;
  api.cluster.report(
    { ...order, unit: 'job.service', machine: here, role: 'holder', incarnation: 1, reason: '' },
    {
      activeState: 'inactive',
      subState: 'dead',
      result: 'success',
      mark: { run: 1, stage: 'succeeded' },
      kept: { desiredState: 'launched', orderedAt: 1, acceptedAt: 1 },
    },
  );
  await api.cluster.restore({ hold: 'over' });
  expect(await codes()).not.toContain('unit-ended');
});
