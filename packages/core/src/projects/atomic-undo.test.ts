import { atomicUndoRefusal, hasFailedUnit, reversedChanges } from './atomic-undo.ts';

type Change = Parameters<typeof atomicUndoRefusal>[1][number];

const restarted: Change = {
  unit: 'web@1.service',
  action: 'update',
  from: 'launched',
  to: 'launched',
  isRestarted: true,
  options: [{ name: 'ExecStart', needsRestart: true }],
};

const revisionOf = (lines: string) => ({
  fileOf: (name: string) =>
    name === 'web@.service' ? `[Service]\nExecStart=/a\n${lines}\n` : undefined,
});

function refusalOf(lines: string, change: Partial<Change> = {}): string | null {
  return atomicUndoRefusal(revisionOf(lines), [{ ...restarted, ...change }]);
}

test.each(['Rollback=no', 'Sticky=yes', 'OnPartition=stop'])(
  'a unit with %s prevents the undo only if it has the new version',
  (line) => {
    const lines = `[X-Fleet]\n${line}`;
    expect(refusalOf(lines)).toBe(`${line} does not allow downgrading web@1.service`);
    expect(refusalOf(lines, { options: [] })).toBeNull();
  },
);

test.each(['', '[X-Fleet]\nSticky=yes\nRollback=yes'])('%j allows it', (lines) => {
  expect(refusalOf(lines)).toBeNull();
});

test('an added unit prevents the undo only with Rollback=no', () => {
  const removed = { action: 'destroy', to: null, options: [] };
  expect(refusalOf('[X-Fleet]\nRollback=no', removed)).toBe(
    'Rollback=no does not allow going back to before web@1.service',
  );
  expect(refusalOf('[X-Fleet]\nSticky=yes', removed)).toBeNull();
});

test('the rename of a unit with data is not taken back', () => {
  const created = { action: 'create', from: null, options: [], inheritsFrom: ['db.service'] };
  expect(refusalOf('', created)).toMatch(/rename of web@1.service/);
});

test.each<[Partial<Change>, boolean]>([
  [{}, true],
  [{ from: 'loaded', isRestarted: false }, true],
  [{ to: 'loaded', isRestarted: false }, false],
  [{ isRestarted: false }, false],
])('a job prevents the undo only if it would run again: %j gives %s', (change, isRefused) => {
  expect(refusalOf('Type=oneshot', change) !== null).toBe(isRefused);
});

test('a unit that the apply did not include is not downgraded', () => {
  expect(refusalOf('', { unit: 'db.service' })).toContain('downgrade db.service');
});

test.each([
  ['', 'ExecStart', 'it would run the old version of web@1.service again'],
  ['Once=yes', 'Once', 'it would run the old version of web@1.service again'],
  ['Once=yes', 'ExecStart', null],
  ['Once=yes\nRollback=no', 'ExecStart', 'Rollback=no does not allow downgrading web@1.service'],
])('the plan of a job with %j and a changed %s= foresees: %s', (lines, name, refusal) => {
  const revision = revisionOf(`Type=oneshot\n[X-Fleet]\n${lines}`);
  const changes = [{ ...restarted, options: [{ name, needsRestart: true }] }];
  expect(atomicUndoRefusal(revision, reversedChanges(revision, changes))).toBe(refusal);
});

test.each([
  ['a.service', { state: 'failed' }, true],
  ['a.service', { state: 'blocked' }, true],
  ['a.service', { state: 'waiting', failure: { code: 'unhealthy' } }, true],
  ['a.service', { state: 'waiting' }, false],
  [null, { state: 'waiting' }, false],
])('a rollout that is stuck at %s with %j is undone: %s', (unit, progress, isUndone) => {
  const rollout = { stuckAt: { unit }, units: [{ unit: 'a.service', ...progress }] };
  expect(hasFailedUnit(rollout)).toBe(isUndone);
});

test('a oneshot whose stop undoes its work is no job that would run again', () => {
  const lines = 'Type=oneshot\nRemainAfterExit=yes';
  expect(refusalOf(lines)).toMatch(/old version of web@1.service again/);
  expect(refusalOf(`${lines}\nExecStop=/b`)).toBeNull();
});
