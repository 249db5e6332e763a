import type { ProjectApplyRequest, RolloutBody } from '@muster/protocol';
import { hasFailedUnit, planAtomicUndo } from './plan-atomic-undo.ts';

type Apply = Parameters<typeof planAtomicUndo>[0];

const stuck = { project: 'shop', number: 2, completed: [1] } as unknown as RolloutBody;
const restarted = { unit: 'web@1.service', action: 'update', options: [{ needsRestart: true }] };
const dropped = (unit: string) => ({ unit, action: 'destroy', options: [] });

/** The apply has created web@2. An undo with `prune` would make these changes. */
function applyOf(lines: string, changes: readonly { action: string }[]): Apply {
  const planProject = async (_: string, { prune }: ProjectApplyRequest) => ({
    changes: changes.filter(({ action }) => prune === true || action !== 'destroy'),
  });
  return {
    programName: 'musterctl',
    client: { planProject },
    request: { units: [{ name: 'web@.service', file: `[Service]\nExecStart=/a\n${lines}\n` }] },
    plan: { changes: [{ unit: 'web@2.service', action: 'create' }] },
  } as unknown as Apply;
}

test.each([
  ['', 'web@2.service', true],
  ['', 'older.service', undefined],
  ['[X-Fleet]\nSticky=yes', 'web@2.service', undefined],
])('with %j, an undo that could destroy %s has prune: %s', async (lines, unit, prune) => {
  const { request } = await planAtomicUndo(applyOf(lines, [dropped(unit)]), stuck);
  expect([request.base, request.prune]).toEqual([2, prune]);
});

test.each(['Rollback=no', 'Sticky=yes', 'OnPartition=stop'])(
  'a unit with %s prevents the undo only if it has the new version',
  async (line) => {
    const lines = `[X-Fleet]\n${line}`;
    await expect(planAtomicUndo(applyOf(lines, [restarted]), stuck)).rejects.toThrow(
      'downgrading web@1.service',
    );
    const waiting = { ...restarted, options: [] };
    await expect(planAtomicUndo(applyOf(lines, [waiting]), stuck)).resolves.toBeDefined();
  },
);

test.each(['', '[X-Fleet]\nSticky=yes\nRollback=yes'])('%j allows it', async (lines) => {
  await expect(planAtomicUndo(applyOf(lines, [restarted]), stuck)).resolves.toBeDefined();
});

test('a first revision cannot be undone', async () => {
  await expect(planAtomicUndo(applyOf('', []), { ...stuck, completed: [] })).rejects.toThrow(
    'no completed revision',
  );
});

test('a job prevents the undo if it would run again, but not if it waits for its timer', async () => {
  const undo = (to: string) => {
    const job = { ...restarted, to };
    return planAtomicUndo(applyOf('Type=oneshot', [job]), stuck);
  };
  await expect(undo('launched')).rejects.toThrow('run the old version of web@1.service again');
  await expect(undo('loaded')).resolves.toBeDefined();
});

test('the added units that an undo without prune leaves are returned', async () => {
  const undo = (...units: string[]) => planAtomicUndo(applyOf('', units.map(dropped)), stuck);
  expect((await undo('web@2.service', 'older.service')).remaining).toEqual(['web@2.service']);
  expect((await undo('web@2.service')).remaining).toEqual([]);
});

test('a unit that the apply did not include is not downgraded', async () => {
  const db = { ...restarted, unit: 'db.service' };
  await expect(planAtomicUndo(applyOf('', [db]), stuck)).rejects.toThrow('downgrade db.service');
});

test.each([
  ['failed', { state: 'failed' }, true],
  ['blocked', { state: 'blocked' }, true],
  ['waiting', { state: 'waiting', failure: { code: 'unhealthy' } }, true],
  ['waiting', { state: 'waiting' }, false],
  ['leader-too-old', { state: 'waiting' }, false],
])('a rollout that is stuck as %s with %j is undone: %s', (code, progress, isUndone) => {
  const stuckAt = { code, unit: code === 'leader-too-old' ? null : 'a.service' };
  const rollout = { stuckAt, units: [{ unit: 'a.service', ...progress }] };
  expect(hasFailedUnit(rollout as unknown as RolloutBody)).toBe(isUndone);
});
