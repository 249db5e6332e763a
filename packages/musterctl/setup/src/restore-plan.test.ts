import type { BackupContents } from '@muster/core/acceptance/backup-contents';
import {
  crashLoopingUnits,
  remainingRestoreWork,
  restoredUnits,
  restorePlanLines,
  restoreWarnings,
  unitsWithoutSnapshot,
} from './restore-plan.ts';

const hour = 3_600_000;
const contents: BackupContents = {
  cluster: 'a',
  clusterId: 'id',
  savedAt: 7 * hour,
  machines: ['a', 'b', 'c'].map((hostname) => ({ id: `old-${hostname}`, hostname })),
  logins: ['kim'],
  packages: ['restic'],
  hasStorage: true,
  projects: ['shop'],
  trialProjects: null,
  backedUp: [
    {
      unit: 'db.service',
      project: 'shop',
      machine: 'old-a',
      hasOwnStorage: true,
      lastSuccess: 2 * hour,
    },
  ],
  unplaced: ['late.service'],
  notBackedUp: [{ unit: 'mail.service', machine: 'old-b' }],
  tied: [{ unit: 'gpu.service', option: 'MachineMetadata=gpu=yes' }],
  jobs: [{ unit: 'migrate.service', project: 'shop', at: 4 * hour }],
};
const snapshotAt = (at: number) => new Map([['db.service', { at, bytes: 2048 }]]);

test('the plan has the age of the snapshot, or else of the last one that the cluster knew', () => {
  expect(restorePlanLines(contents, snapshotAt(5 * hour), 10 * hour).at(-1)).toMatch(
    /^db.service +5h/,
  );
  expect(restorePlanLines(contents, new Map(), 10 * hour).at(-1)).toContain('at most 8h');
});

test.each([
  ['has no snapshot', new Map([['db.service', null]]), 'none found', ['db.service']],
  ['cannot be read', new Map(), 'unreadable', []],
])("the cluster's storage %s", (_, snapshots, age, unsaved) => {
  const backedUp = contents.backedUp.map((each) => ({ ...each, hasOwnStorage: false }));
  const shared = { ...contents, backedUp };
  expect(restorePlanLines(shared, snapshots, 10 * hour).at(-1)).toContain(age);
  expect(unitsWithoutSnapshot(shared, snapshots)).toEqual(unsaved);
});

test('the warnings name waiting units, and migrations only if they are newer than the data', () => {
  const subjects = (at: number) =>
    restoreWarnings(contents, snapshotAt(at)).map((line) => line.split('.')[0]);
  expect(subjects(3 * hour)).toEqual(['mail', 'late', 'gpu', 'migrate']);
  expect(subjects(5 * hour)).toEqual(['mail', 'late', 'gpu']);
});

const operation = { unit: 'db.service', kind: 'restore', phase: 'switching', at: 11 } as const;

test.each([
  ['waits for a lost machine', 'old-a', [], [], true],
  ['is on a worker that has survived', 'old-a', ['old-a'], [], false],
  ['is restored', 'new', ['new'], [{ ...operation, phase: 'over' }], false],
  ['is restored on a machine that is down now', 'new', [], [], false],
  ['is half restored', 'new', ['new'], [operation], true],
  ['was being restored at the backup', 'old-a', ['old-a'], [{ ...operation, at: 9 }], false],
] as const)('a unit that %s', (_, home, present, operations, isRestored) => {
  const cluster = { restoredAt: 10, present, operations, units: [{ name: 'db.service', home }] };
  expect(remainingRestoreWork(contents, cluster).restore).toEqual(isRestored ? ['db.service'] : []);
});

test.each([
  ['has got its data', {}, 'launched', 1],
  ['was stopped since', {}, 'loaded', 0],
  ['was restored before the backup', { at: 9 }, 'launched', 0],
  ['was only moved', { kind: 'move' }, 'launched', 0],
] as const)('the wait for a unit that %s', (_, change, desiredState, count) => {
  const done = { ...operation, result: 'done' as const, launched: ['db.service'], ...change };
  const units = [{ name: 'db.service', desiredState }];
  expect(restoredUnits({ restoredAt: 10, units, operations: [done] })).toHaveLength(count);
});

test('a machine is not forgotten if it is back, or if a unit would then start empty', () => {
  const units = [{ name: 'mail.service', home: 'old-b' }];
  const cluster = { restoredAt: 10, present: ['old-c'], operations: [], units };
  expect(remainingRestoreWork(contents, cluster).forget).toEqual(['old-a']);
});

test.each([
  ['launched', 'failed', 'start-limit-hit', ['web']],
  ['launched', 'flapping', 'exit-code', ['web']],
  ['launched', 'restarting', 'exit-code', ['web']],
  ['launched', 'failed', 'exit-code', []],
  ['launched', 'up', 'success', []],
  ['loaded', 'failed', 'start-limit-hit', []],
] as const)('%s, %s with %s: setup starts %j again', (desiredState, condition, result, names) => {
  const states = [{ unit: 'web', condition, result }];
  expect(crashLoopingUnits([{ name: 'web', desiredState }], states)).toEqual(names);
});
