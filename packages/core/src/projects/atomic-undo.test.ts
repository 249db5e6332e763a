import {
  atomicUndoRefusal,
  hasFailedUnit,
  planAtomicUndo,
  reversedChanges,
} from './atomic-undo.ts';

type Change = Parameters<typeof atomicUndoRefusal>[1][number];

const restarted: Change = {
  unit: 'web@1.service',
  action: 'update',
  from: 'launched',
  to: 'launched',
  isRestarted: true,
  options: [{ name: 'ExecStart', needsRestart: true }],
};
const dropped = (unit: string): Change => ({ ...restarted, unit, action: 'destroy', options: [] });

/** The revision has created web@2. */
const revisionOf = (lines: string) => ({
  fileOf: (name: string) =>
    name === 'web@.service' ? `[Service]\nExecStart=/a\n${lines}\n` : undefined,
  created: new Set(['web@2.service']),
});

/** @param changes - those of an undo with `prune` */
function undo(lines: string, changes: readonly Change[], more = {}, completed = [1]) {
  return planAtomicUndo(revisionOf(lines), { number: 2, completed }, async ({ prune }) => ({
    hasChanges: true,
    refusals: [],
    changes: changes.filter(({ action }) => prune === true || action !== 'destroy'),
    ...more,
  }));
}

test.each([
  ['', 'web@2.service', { prune: true, most: 1 }],
  ['', 'older.service', {}],
  ['[X-Fleet]\nSticky=yes', 'web@2.service', {}],
])('with %j, an undo that could destroy %s has %j', async (lines, unit, more) => {
  expect(await undo(lines, [dropped(unit)])).toHaveProperty('request', {
    undo: 0,
    base: 2,
    ...more,
  });
});

test.each(['Rollback=no', 'Sticky=yes', 'OnPartition=stop'])(
  'a unit with %s prevents the undo only if it has the new version',
  async (line) => {
    const lines = `[X-Fleet]\n${line}`;
    expect(await undo(lines, [restarted])).toEqual({
      refusal: `${line} does not allow downgrading web@1.service`,
    });
    expect(await undo(lines, [{ ...restarted, options: [] }])).toHaveProperty('request');
  },
);

test.each(['', '[X-Fleet]\nSticky=yes\nRollback=yes'])('%j allows it', async (lines) => {
  expect(await undo(lines, [restarted])).toHaveProperty('request');
});

test('an undo needs a completed revision that differs, and that the API accepts', async () => {
  expect(await undo('', [], {}, [])).toEqual({ refusal: 'there is no completed revision' });
  expect(await undo('', [], { refusals: ['no'] })).toEqual({ refusal: 'no' });
  expect(await undo('', [], { hasChanges: false })).toHaveProperty('refusal');
});

test.each<[Partial<Change>, string]>([
  [{}, 'refusal'],
  [{ from: 'loaded', isRestarted: false }, 'refusal'],
  [{ to: 'loaded', isRestarted: false }, 'request'],
  [{ isRestarted: false }, 'request'],
])('a job prevents the undo only if it would run again: %j gives a %s', async (change, key) => {
  expect(await undo('Type=oneshot', [{ ...restarted, ...change }])).toHaveProperty(key);
});

test('a unit that the apply did not include is not downgraded', async () => {
  expect(await undo('', [{ ...restarted, unit: 'db.service' }])).toEqual({
    refusal: expect.stringContaining('downgrade db.service'),
  });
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
