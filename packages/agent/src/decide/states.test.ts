import type { UnitCheckpoint } from '@muster/core/interfaces/local-state';
import type { LoadedUnit, InvocationResult } from '@muster/core/interfaces/systemd';
import type { Assignment } from '@muster/core/model/assignment';
import { deriveUnitState } from './states.ts';

const checkpoint = (unit: string): UnitCheckpoint => ({
  unit,
  bootId: 'boot',
  answers: 7,
  incarnation: 5,
  hash: 'hash',
  desiredState: 'launched',
  restarts: 0,
  pending: null,
  wasStarted: true,
  jobResult: 'done',
});
const loaded = (name: string, activeState: string): LoadedUnit => ({
  name,
  loadState: 'loaded',
  activeState,
  subState: activeState,
  job: null,
});
const run = (result: string | null): InvocationResult => ({
  result,
  exit: null,
  invocationId: 'a'.repeat(32),
});

test.each<
  [what: string, unit: string, activeState: string | null, InvocationResult | null, string | null]
>([
  ['a service that is up', 'a.service', 'active', run('success'), 'success'],
  ['a service that failed', 'a.service', 'failed', run('exit-code'), 'exit-code'],
  ['a target that is up has no result', 'a.target', 'active', run(null), null],
  [
    'a slice that is up has no result, even if systemd was not asked',
    'a.slice',
    'active',
    null,
    null,
  ],
  ['a target that was stopped had succeeded', 'a.target', 'inactive', run(null), 'success'],
  ['a target that was stopped and unloaded had succeeded', 'a.target', null, null, 'success'],
])('result: %s', (_what, unit, activeState, asked, expected) => {
  const input = {
    unit,
    assignment: null,
    checkpoint: checkpoint(unit),
    fileHash: 'hash',
    loaded: activeState === null ? null : loaded(unit, activeState),
  };
  const evidence = {
    bootId: 'boot',
    now: 1,
    run: asked,
    problem: null,
    unwritten: null,
    awaitsJob: false,
    flapping: null,
    previous: null,
  };
  const first = deriveUnitState(input, evidence);
  expect(first.result).toBe(expected);
  // If systemd is not asked again, the result stays the same.
  expect(deriveUnitState(input, { ...evidence, run: null, previous: first }).result).toBe(expected);
});

test('a unit that waits for a restart keeps its exit status until it has run again', () => {
  const unit = 'a.service';
  const waiting = { ...loaded(unit, 'activating'), subState: 'auto-restart' };
  const input = {
    unit,
    assignment: null,
    checkpoint: checkpoint(unit),
    fileHash: 'hash',
    loaded: waiting,
  };
  const evidence = {
    bootId: 'boot',
    now: 1,
    problem: null,
    unwritten: null,
    awaitsJob: false,
    flapping: null,
  };
  const exit = { code: 'exited', status: 203 } as const;
  const previous = deriveUnitState(input, {
    ...evidence,
    run: { ...run('exit-code'), exit },
    previous: null,
  });
  const exits = [run('success'), { ...run('success'), invocationId: 'b'.repeat(32) }].map(
    (next) => deriveUnitState(input, { ...evidence, run: next, previous }).exit,
  );
  expect(exits).toEqual([exit, undefined]);
});

test('a stopped run with Once=yes stays failed while another unit has queued a start of the job', () => {
  const unit = 'job.service';
  const assignment: Assignment = {
    unit,
    machine: 'm1',
    hash: 'hash',
    desiredState: 'launched',
    restarts: 0,
    incarnation: 5,
    role: 'holder',
    reason: '',
    run: { id: 6, content: 'a', rerun: 0, machine: 'm1', bootId: 'boot', outcome: 'failed' },
    modRevision: 7,
  };
  const state = deriveUnitState(
    {
      unit,
      assignment,
      checkpoint: checkpoint(unit),
      fileHash: 'hash',
      loaded: { ...loaded(unit, 'inactive'), job: 'start' },
      mark: { run: 6, stage: 'failed' },
    },
    {
      bootId: 'boot',
      now: 1,
      // The program has answered SIGTERM with status 0.
      run: run('success'),
      problem: null,
      unwritten: null,
      awaitsJob: false,
      flapping: null,
      previous: null,
    },
  );
  expect(state.problem).toContain('its run has failed');
});

test.each(['/files/trees/', '/files/objects/', 'localhost/muster-files:'])(
  'a state has only the start of a digest after %s',
  (place) => {
    const input = {
      unit: 'a.service',
      assignment: null,
      checkpoint: null,
      fileHash: null,
      loaded: null,
    };
    const evidence = {
      bootId: 'boot',
      now: 1,
      run: null,
      problem: null,
      unwritten: null,
      awaitsJob: false,
      flapping: null,
      previous: null,
    };
    const text = place + 'a'.repeat(64);
    const { problem } = deriveUnitState(input, { ...evidence, problem: { text, revision: 1 } });
    const { pulling } = deriveUnitState(input, { ...evidence, download: { pulling: text } });
    expect([problem, pulling]).toEqual([place + 'a'.repeat(12), place + 'a'.repeat(12)]);
  },
);
