import type { UnitCheckpoint } from '@muster/core/interfaces/local-state';
import type { Assignment } from '@muster/core/model/assignment';
import { planUnitTask } from './plan.ts';
import type { UnitInput, UnitTask } from './unit-task.ts';

const unit = 'a.service';
const common = { unit, hash: 'h', desiredState: 'launched', restarts: 0, incarnation: 5 } as const;
const assignment: Assignment = {
  ...common,
  machine: 'm',
  role: 'holder',
  reason: '',
  restartOf: 'run-1',
  modRevision: 11,
};
const checkpoint: UnitCheckpoint = {
  ...common,
  bootId: 'b',
  answers: 10,
  pending: null,
  wasStarted: true,
  jobResult: 'done',
};

function plan(over: Partial<UnitInput>, activeState = 'active'): UnitTask | null {
  const loaded = { name: unit, loadState: 'loaded', activeState, subState: '', job: null };
  return planUnitTask(
    { unit, assignment, checkpoint, fileHash: 'h', loaded, invocationId: 'run-1', ...over },
    {
      bootId: 'b',
      isStopping: false,
      isLeaseValid: true,
      fenced: new Set(),
      mustStayUp: () => false,
    },
  );
}

test('the named run is restarted once, even while it is still the present one', () => {
  const task = plan({});
  expect(task?.job).toBe('restart');
  const again = { checkpoint: task?.checkpoint ?? null };
  expect(plan(again)).toBeNull();
  expect(plan({ ...again, assignment: { ...assignment, modRevision: 12 } })?.job).toBeNull();
});

test('a later order for the next run restarts that', () => {
  const next = { ...assignment, restartOf: 'run-2', modRevision: 12 };
  const after = plan({})?.checkpoint ?? null;
  expect(plan({ checkpoint: after, assignment: next, invocationId: 'run-2' })?.job).toBe('restart');
});

test.each([
  ['another run', 'run-2', 'active'],
  ['a run that has ended', 'run-1', 'failed'],
])('the order is only answered for %s', (_, invocationId, activeState) => {
  expect(plan({ invocationId }, activeState)).toMatchObject({
    job: null,
    checkpoint: { answers: 11 },
  });
});
