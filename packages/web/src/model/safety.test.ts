import type { OsUpdatesBody } from '@muster/protocol';
import { machineUpdates } from './os-updates.ts';
import { backupHealth } from './safety.ts';
import type { DataBackup } from './safety.ts';

type Row = OsUpdatesBody['machines'][number];
type Rollout = NonNullable<OsUpdatesBody['packageRollouts']>[number];

test('a backup is green only if it has succeeded, and no problem can be hidden', () => {
  const good: DataBackup = {
    unit: 'db.service',
    project: 'shop',
    calendar: 'daily',
    method: 'dump',
    lastSuccess: 1,
    result: 'success',
    units: [],
  };
  const statusOf = (change: Partial<DataBackup>, total = 0) =>
    backupHealth({ ...good, ...change }, { causes: [], total }).status;
  expect(statusOf({})).toBe('up');
  expect(statusOf({}, 1)).toBe('pending');
  expect(statusOf({ lastSuccess: null })).toBe('pending');
  expect(statusOf({ result: 'exit-code' })).toBe('failed');
  expect(statusOf({ faults: ['damaged'] })).toBe('failed');
});

function judgeMachine(change: Partial<Rollout>, keptBack: string[] = []) {
  const update: Row = {
    machine: 'm',
    hostname: 'm',
    bootId: 'b',
    group: 'default',
    task: null,
    state: 'updated',
    since: null,
    version: '13',
    nextVersion: null,
    moved: 0,
    of: 0,
    why: null,
    problem: null,
    packages: { state: 'ready', changes: [], keptBack, error: null },
  };
  const rollout: Rollout = {
    group: 'default',
    install: 'all',
    soakMs: 0,
    frozenAt: Date.now(),
    stage: 'done',
    pending: [],
    canary: null,
    ...change,
  };
  return machineUpdates(
    { id: 'm', presence: 'present', update },
    { groups: [], machines: [update], packageRollouts: [rollout] },
  );
}

test('a machine is green only after a recent check that has left nothing out', () => {
  expect(judgeMachine({}).status).toBe('up');
  expect(judgeMachine({ frozenAt: 0 }).status).toBe('pending');
  expect(
    judgeMachine({ skipped: [{ source: 'openssl', version: '3' }] }, ['libssl3']),
  ).toMatchObject({ status: 'pending', notes: ['skipped: openssl 3', 'left out: libssl3'] });
});

test('a canary has failed until it has taken its update back', () => {
  const canary = {
    machine: 'm',
    packages: {},
    soakEndsAt: null,
    othersFollowAt: null,
    notExercised: [],
    failure: 'web has crashed',
  };
  expect(judgeMachine({ canary }).status).toBe('failed');
  expect(
    judgeMachine({ canary: { ...canary, undos: [{ machine: 'm', stage: 'done' }] } }),
  ).toMatchObject({
    status: 'pending',
    notes: [expect.stringContaining('has taken the update back')],
  });
});
