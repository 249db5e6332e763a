import type { UnitCheckpoint } from '@muster/core/interfaces/local-state';
import type { Assignment } from '@muster/core/model/assignment';
import * as fc from 'fast-check';
import { planUnitTask } from '../decide/plan.ts';
import { indexUnitsByName, UnitInputCollector } from './pass-inputs.ts';
import { TaskPlanner } from './task-planner.ts';

const unit = 'a.service';
const common = { unit, hash: 'h1', desiredState: 'launched', restarts: 0, incarnation: 5 } as const;
const assigned: Assignment = {
  ...common,
  machine: 'm',
  role: 'holder',
  reason: '',
  modRevision: 10,
};
const done: UnitCheckpoint = {
  ...common,
  bootId: 'b',
  answers: 10,
  pending: null,
  wasStarted: true,
  jobResult: 'done',
};

/** Most passes have the same input as the one before. */
const mostly = <T>(usual: T, other: T): fc.Arbitrary<T> =>
  fc.constantFrom(usual, usual, usual, other);

const pass = fc.record({
  assignment: mostly(assigned, { ...assigned, restarts: 1, modRevision: 11 }),
  checkpoint: mostly<UnitCheckpoint>(done, { ...done, pending: 'restart' }),
  fileHash: mostly('h1', ''),
  activeState: mostly('active', 'inactive'),
  isLeaseValid: mostly(true, false),
  isStopping: mostly(false, true),
  fenced: mostly(new Set<string>(), new Set([unit])),
  heals: fc.boolean(),
});

test('skipping unchanged units never changes the tasks', async () => {
  let skipped = 0;
  const plan = jest.fn(planUnitTask);
  const property = fc.property(fc.array(pass, { minLength: 30 }), (passes) => {
    const inputs = new UnitInputCollector();
    const planner = new TaskPlanner({ isDelayed: () => false }, { compare: (input) => input });
    for (const { assignment, checkpoint, fileHash, activeState, heals, ...rest } of passes) {
      const facts = { ...rest, bootId: 'b', mustStayUp: () => heals };
      const loaded = { name: unit, loadState: 'loaded', activeState, subState: '', job: null };
      const snapshot = { revision: 1, assignments: [assignment], settings: null, unreadable: [] };
      const checkpoints = { get: () => checkpoint, units: () => [unit] };
      const read = inputs.read(
        snapshot,
        indexUnitsByName([loaded]),
        checkpoints,
        new Map([[unit, fileHash]]),
      );
      const [task = null] = planner.tasks(read, facts, plan.mockClear());
      expect(task).toEqual(planUnitTask({ unit, assignment, checkpoint, fileHash, loaded }, facts));
      if (plan.mock.calls.length === 0) skipped += 1;
    }
  });
  await fc.assert(property, { seed: 1, numRuns: 200 });
  expect(skipped).toBeGreaterThan(0);
});
