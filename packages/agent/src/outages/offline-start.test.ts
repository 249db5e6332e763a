import { VirtualClock } from '@muster/core/testing/virtual-clock';
import type { UnitCheckpoint } from '@muster/core/interfaces/local-state';
import type { Assignment } from '@muster/core/model/assignment';
import { StoreUnavailableError } from '@muster/core/runtime/errors';
import * as fc from 'fast-check';
import { planUnitTask } from '../decide/plan.ts';
import type { MachineFacts, UnitInput } from '../decide/unit-task.ts';
import {
  OfflineStart,
  offlineStartBlocker,
  EtcdOutageStopwatch,
  planOfflineUnitStart,
} from './offline-start.ts';

const facts: MachineFacts = {
  bootId: 'b',
  isStopping: false,
  mustStayUp: () => true,
  isLeaseValid: false,
  fenced: new Set(),
};

const assignment: Assignment = {
  unit: 'a.service',
  machine: 'm',
  hash: 'h1',
  desiredState: 'launched',
  restarts: 0,
  incarnation: 5,
  role: 'holder',
  reason: 'test',
  modRevision: 10,
};
const checkpoint: UnitCheckpoint = {
  unit: 'a.service',
  bootId: 'b',
  answers: 10,
  incarnation: 5,
  hash: 'h1',
  desiredState: 'launched',
  restarts: 0,
  pending: null,
  wasStarted: true,
  jobResult: 'done',
};
const up = {
  name: 'a.service',
  loadState: 'loaded',
  activeState: 'active',
  subState: '',
  job: null,
};
const fresh: UnitInput = {
  unit: 'a.service',
  assignment,
  checkpoint: null,
  fileHash: null,
  loaded: null,
};
const running: UnitInput = { ...fresh, checkpoint, fileHash: 'h1', loaded: up };

test.each<[string, UnitInput, string | null]>([
  ['a unit that was assigned here is started', fresh, 'start'],
  ['a unit that was started already runs on', running, null],
  [
    'a start that was pending is requested again',
    {
      ...running,
      checkpoint: { ...checkpoint, answers: 0, hash: '', desiredState: 'loaded', pending: 'start' },
      loaded: null,
    },
    'start',
  ],
  [
    'a unit that is only loaded gets its unit file',
    { ...fresh, assignment: { ...assignment, desiredState: 'loaded' } },
    'none',
  ],
  [
    'a unit with Restart=always that is down is started again',
    { ...running, loaded: null },
    'start',
  ],
  ['a unit that is not assigned is left alone', { ...running, assignment: null }, null],
  [
    'a released unit is not started',
    { ...fresh, assignment: { ...assignment, role: 'released' } },
    null,
  ],
  [
    'a leaving unit is not started',
    { ...fresh, assignment: { ...assignment, isLeaving: true } },
    null,
  ],
  [
    'a unit with OnPartition=stop is not started',
    { ...fresh, assignment: { ...assignment, onPartition: 'stop' } },
    null,
  ],
  [
    'a successor is not started',
    { ...fresh, assignment: { ...assignment, role: 'successor' } },
    null,
  ],
  [
    'a unit that has carried out a newer assignment in this boot is left alone',
    {
      ...running,
      checkpoint: { ...checkpoint, answers: 11, desiredState: 'loaded' },
      loaded: null,
    },
    null,
  ],
  [
    'a pending restart is left to the time when etcd is back',
    { ...running, checkpoint: { ...checkpoint, pending: 'restart' } },
    null,
  ],
])('%s', (_, input, job) => {
  const task = planOfflineUnitStart(input, facts);
  expect(task === null ? null : (task.job ?? 'none')).toBe(job);
});

test('no unit is ever stopped, restarted or removed', async () => {
  const assignments = fc.option(
    fc.record({
      hash: fc.constantFrom('h1', 'h2'),
      desiredState: fc.constantFrom('loaded' as const, 'launched' as const),
      restarts: fc.nat(2),
      incarnation: fc.nat(2),
      role: fc.constantFrom('holder' as const, 'successor' as const, 'released' as const),
      modRevision: fc.integer({ min: 1, max: 3 }),
    }),
  );
  const notes = fc.option(
    fc.record({
      answers: fc.nat(3),
      incarnation: fc.nat(2),
      hash: fc.constantFrom('', 'h1', 'h2'),
      desiredState: fc.constantFrom('loaded' as const, 'launched' as const),
      restarts: fc.nat(2),
      pending: fc.constantFrom(null, 'start' as const, 'stop' as const, 'restart' as const),
      wasStarted: fc.boolean(),
    }),
  );
  const states = fc.option(fc.constantFrom('active', 'inactive', 'failed', 'deactivating'));
  await fc.assert(
    fc.property(assignments, notes, states, (assigned, noted, activeState) => {
      const task = planOfflineUnitStart(
        {
          unit: 'a.service',
          assignment: assigned === null ? null : { ...assignment, ...assigned },
          checkpoint: noted === null ? null : { ...checkpoint, ...noted },
          fileHash: 'h1',
          loaded: activeState === null ? null : { ...up, activeState },
        },
        facts,
      );
      expect(task?.remove ?? false).toBe(false);
      expect(['start', null]).toContain(task?.job ?? null);
    }),
    { numRuns: 2_000 },
  );
});

test('when etcd is back with the same assignment, there is nothing to do', () => {
  const task = planOfflineUnitStart(fresh, facts);
  if (task?.checkpoint == null) throw new Error('nothing is noted of the start');
  const after: UnitInput = { ...running, checkpoint: { ...task.checkpoint, jobResult: 'done' } };
  expect(planUnitTask(after, facts)).toBeNull();
});

const lease = { leaseId: '1', bootId: 'b', token: 't' };

test.each<[string, Parameters<typeof offlineStartBlocker>[0], RegExp]>([
  ['a machine that never had a lease', { bootId: 'b', lease: null, refusedIn: null }, /it may/],
  [
    'a machine that had a lease in an earlier boot',
    { bootId: 'b', lease: { ...lease, bootId: 'a' }, refusedIn: 'a' },
    /it may/,
  ],
  [
    'a machine that has a lease of this boot',
    { bootId: 'b', lease, refusedIn: null },
    /registered/,
  ],
  [
    'a machine that was refused in this boot',
    { bootId: 'b', lease: null, refusedIn: 'b' },
    /another/,
  ],
])('%s', (_, records, why) => {
  expect(offlineStartBlocker(records) ?? 'it may').toMatch(why);
});

describe('the outage timer', () => {
  let clock: VirtualClock;
  let answeredAt: number | null;
  let silence: EtcdOutageStopwatch;
  beforeEach(() => {
    clock = new VirtualClock();
    answeredAt = null;
    const contact = { unbrokenSince: () => null, answeredAt: () => answeredAt };
    silence = new EtcdOutageStopwatch(contact, clock);
  });

  async function pass(seconds: number): Promise<number> {
    let ms = silence.ms();
    for (let i = 0; i < seconds; i += 1) {
      await clock.advance(1_000);
      ms = silence.ms();
    }
    return ms;
  }

  test('counts from its creation, and then from the last answer', async () => {
    expect(await pass(60)).toBe(60_000);
    answeredAt = clock.monotonic();
    expect(await pass(0)).toBe(0);
    expect(await pass(30)).toBe(30_000);
  });

  test('starts again from zero after a gap', async () => {
    await pass(60);
    await clock.jump(3_600_000);
    expect(silence.ms()).toBe(0);
    expect(await pass(5)).toBe(5_000);
  });
});

test('the assignments from disk end with the first answer of etcd', async () => {
  const clock = new VirtualClock();
  let answeredAt: number | null = null;
  const say = (): void => undefined;
  const offlineStart = new OfflineStart({
    connectivity: { unbrokenSince: () => null, answeredAt: () => answeredAt },
    assignments: {
      load: () =>
        Promise.resolve({ assignments: [assignment], files: new Map([['h1', '[Service]\n']]) }),
      save: () => Promise.reject(new Error('it is not to be written')),
    },
    clock,
    log: { debug: say, info: say, warn: say, error: say },
    afterMs: 5_000,
    barrier: null,
  });
  const over = new AbortController();
  const running = offlineStart.run(over.signal);
  await clock.advance(4_000);
  expect(await offlineStart.reader()).toBeNull();
  await clock.advance(2_000);
  const reader = await offlineStart.reader();
  expect(reader?.snapshot().assignments).toEqual([assignment]);
  expect(offlineStart.units()).toBe(1);
  answeredAt = clock.monotonic();
  expect(() => reader?.snapshot()).toThrow(StoreUnavailableError);
  await clock.advance(1_000);
  expect(offlineStart.units()).toBeNull();
  over.abort();
  await running;
});
