import { Readable } from 'node:stream';
import { findFailingClusterBackup } from '@muster/control/problems/backup-storage-problems';
import type { Restore } from '@muster/core/recovery/restore';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { openFakeRegistry } from '@muster/registry/fake-registry';
import { MemoryStore } from '@muster/registry/memory/memory-store';
import type { Registry } from '@muster/registry/registry';
import { silentLog } from '../../../registry/src/fake-registry.ts';
import { encodeRestore } from '../../../registry/src/records/restore-codec.ts';
import { put } from '../../../registry/src/store/store.ts';
import { OffsiteBackups } from './offsite-backups.ts';

const hourMs = 3_600_000;

let clock: VirtualClock;
let store: MemoryStore;
let registry: Registry;
let backups: OffsiteBackups;
let version: string;
let failingCommand: string | null;
let calls: string[];
let backupMs: number;

/** Returns restic's command lines in a pass that begins a minute and this many hours later. */
async function pass(hours = 0): Promise<string> {
  clock.setWallClock(hours * hourMs);
  await clock.advance(60_000);
  calls = [];
  await backups.pass(new AbortController().signal);
  return calls.join('\n');
}

async function problem() {
  await clock.advance(100);
  const snapshot = (await registry.units.cluster()).snapshot();
  const none = { copies: [], pending: [], absent: [], stuckRollouts: [], stuckRollingUpdates: [] };
  return findFailingClusterBackup({ ...none, snapshot, now: clock.now(), silentSince: null });
}

async function restored(fields: Pick<Restore, 'hold' | 'isTrial'>): Promise<void> {
  const times = { firstRevision: 1, savedAt: 1, at: 2 };
  const restore = {
    ...times,
    id: 'r1',
    fileHash: null,
    server: 'a',
    machines: [],
    isForced: false,
  };
  await store
    .connect('test')
    .txn({ success: [put('/muster/restore', encodeRestore({ ...restore, ...fields }))] });
}

beforeEach(async () => {
  clock = new VirtualClock();
  store = new MemoryStore();
  registry = openFakeRegistry(store, { machineId: 'a', clock });
  [version, failingCommand, backupMs] = ['1', null, 0];
  backups = new OffsiteBackups({
    clock,
    log: silentLog(),
    units: registry.units,
    admin: { importantRecordsVersion: async () => ({ version, revision: 1 }) },
    withArchive: async (upload) => {
      await upload(Readable.from([]));
    },
    openRestic: () => async (args) => {
      calls.push(args.join(' '));
      if (args[0] === failingCommand) throw new Error(`${failingCommand} fails`);
      if (args[0] === 'backup' && backupMs > 0) await clock.advance(backupMs);
      return '';
    },
  });
  const storage = {
    location: 's3:b',
    origin: { by: 'kim' },
    requests: 1,
    answered: 0,
    modRevision: 0,
  };
  await registry.units.backupStorage.write(storage, { variables: {}, projectsKey: 'k' });
  await pass();
});
afterEach(() => registry.close());

test('a backup follows a change or six hours, and is overdue after eight', async () => {
  expect(await pass(5)).toBe('');
  version = '2';
  expect(await pass()).toMatch(/^unlock\nbackup .*\ncheck --no-lock$/);
  expect(await pass(6)).toContain('backup');
  expect(await problem()).toEqual([]);
  clock.setWallClock(8 * hourMs);
  expect(await problem()).toMatchObject({ why: 'No backup has finished for 8 hours.' });
});

test.each([
  [2, 8],
  [30, 60],
])('a backup of %i minutes is followed by a pause of %i', async (minutes, pause) => {
  [version, backupMs] = ['2', minutes * 60_000];
  expect(await pass()).toContain('backup');
  version = '3';
  await clock.advance((pause - 2) * 60_000);
  expect(await pass()).toBe('');
  expect(await pass()).toContain('backup');
});

test('all parts of the data are read within a month', async () => {
  let commands = '';
  for (let hours = 0; hours < 28 * 24; hours += 6) commands += await pass(6);
  expect(new Set(commands.match(/subset=\d+\/28/g)).size).toBe(28);
});

test('with a clock that is not trusted, backups go on and none expires', async () => {
  clock.isTrusted = () => false;
  expect(await pass(24)).toMatch(/^unlock\nbackup .*\ncheck .*$/);
});

test('after a failed check nothing expires, and only reading all data ends the problem', async () => {
  failingCommand = 'check';
  expect(await pass(24)).not.toContain('forget');
  failingCommand = 'unlock';
  await pass();
  expect(await problem()).toMatchObject({ title: expect.stringContaining('may be damaged') });
  failingCommand = null;
  expect(await pass()).toMatch(/--read-data\nforget/);
  expect(await problem()).toEqual([]);
});

test.each([{ hold: 'held' }, { hold: 'over', isTrial: true }] as const)(
  'after a restore with %j, the storage is not touched, and nothing is overdue',
  async (fields) => {
    await restored(fields);
    expect(await pass(24)).toBe('');
    expect(await problem()).toEqual([]);
  },
);

test('an accepted restore is backed up at once, with its identity', async () => {
  await restored({ hold: 'over' });
  expect(await pass()).toContain('--tag restore=r1');
});
