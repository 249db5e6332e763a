import type { UnitCheckpoint } from '@muster/core/interfaces/local-state';
import type { LoadedUnit } from '@muster/core/interfaces/systemd';
import type { Assignment } from '@muster/core/model/assignment';
import * as fc from 'fast-check';
import { planUnitTask } from './plan.ts';
import type { JobType } from './unit-task.ts';

// A new request has its effect whatever the checkpoint says, and in whatever state the unit is.

const activeStates = ['active', 'activating', 'deactivating', 'inactive', 'failed', null] as const;

const drawn = fc.record({
  active: fc.constantFrom(...activeStates),
  job: fc.constantFrom(null, 'start', 'stop'),
  pending: fc.constantFrom(null, 'start' as const, 'stop' as const, 'restart' as const),
  previousState: fc.constantFrom('loaded' as const, 'launched' as const),
  previousHash: fc.constantFrom('h1', 'h2'),
  wasStarted: fc.boolean(),
  seen: fc.record({ restarts: fc.nat(3), starts: fc.nat(3) }),
  mustStayUp: fc.boolean(),
});
type Drawn = typeof drawn extends fc.Arbitrary<infer T> ? T : never;

/** Returns the job for an assignment whose counters are higher than those in the checkpoint. */
function jobFor(
  { active, job, pending, previousState, previousHash, wasStarted, seen, mustStayUp }: Drawn,
  more: Pick<Assignment, 'desiredState'> & { restarts: number; starts: number },
): JobType | null {
  const unit = 'a.service';
  const common = { unit, hash: 'h1', incarnation: 5 };
  const checkpoint: UnitCheckpoint = {
    ...common,
    hash: previousHash,
    bootId: 'b',
    answers: 10,
    desiredState: previousState,
    ...seen,
    pending,
    ...(pending === null ? {} : { begins: { hash: previousHash, restarts: seen.restarts } }),
    wasStarted,
    jobResult: null,
  };
  const assignment: Assignment = {
    ...common,
    machine: 'm',
    desiredState: more.desiredState,
    restarts: seen.restarts + more.restarts,
    starts: seen.starts + more.starts,
    role: 'holder',
    reason: '',
    modRevision: 11,
  };
  const loaded: LoadedUnit | null =
    active === null
      ? null
      : { name: unit, loadState: 'loaded', activeState: active, subState: '', job };
  const facts = { bootId: 'b', isStopping: false, isLeaseValid: true, fenced: new Set<string>() };
  const input = { unit, assignment, checkpoint, fileHash: 'h1', loaded };
  return planUnitTask(input, { ...facts, mustStayUp: () => mustStayUp })?.job ?? null;
}

const isUp = ({ active }: Drawn): boolean => active === 'active' || active === 'activating';

test('stop: the unit is stopped, and nothing is started', async () => {
  await fc.assert(
    fc.property(drawn, (before) => {
      const asked = jobFor(before, { desiredState: 'loaded', restarts: 1, starts: 0 });
      // A unit that looks inactive may have been started since systemd was last asked.
      expect(asked).toBe('stop');
    }),
  );
});

test('start: a unit that is down is started', async () => {
  await fc.assert(
    fc.property(drawn, (before) => {
      const asked = jobFor(before, { desiredState: 'launched', restarts: 0, starts: 1 });
      const enough = isUp(before) ? ['start', 'restart', null] : ['start', 'restart'];
      expect(enough).toContain(asked);
    }),
  );
});

test('restart: a running unit is restarted, and one that is down is started', async () => {
  await fc.assert(
    fc.property(drawn, (before) => {
      const asked = jobFor(before, { desiredState: 'launched', restarts: 1, starts: 0 });
      // A unit with a queued job is starting or stopping, so a start has the same effect as a
      // restart.
      const isSteady = isUp(before) && before.job === null;
      const enough = isSteady ? ['restart'] : ['start', 'restart'];
      expect(enough).toContain(asked);
    }),
  );
});
