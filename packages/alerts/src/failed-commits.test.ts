import type { AlertState } from '@muster/core/model/notify';
import { commitSubjectOf, isCoveredByCommit } from './failed-commits.ts';
import type { CommitFacts } from './failed-commits.ts';
import { advanceProblemTimes, emptyAlertState, queueDueAlerts } from './plan-changes.ts';
import type { ProblemDurations } from './plan-changes.ts';
import { formatAlertBody } from './sender.ts';

type Attempt = Partial<CommitFacts['attempt']>;

function factsOf(attempt: Attempt, more: object = {}): CommitFacts {
  const common = { project: 'shop', unit: 'sync.service', commit: 'a'.repeat(40), subject: 'hi' };
  return { attempt: { ...common, ...attempt }, isOpen: false, ...more } as CommitFacts;
}

/** Runs a pass every 5 s, with the default of a minute, and returns the text of all changes. */
function alertsOf(...stages: (readonly [CommitFacts, seconds: number])[]): string[] {
  let record: AlertState = emptyAlertState;
  let times: ProblemDurations = new Map();
  for (const [facts, seconds] of stages) {
    const subject = commitSubjectOf(facts);
    const subjects = new Map(subject ? [[subject.key, subject]] : []);
    const observation = { subjects, isPartial: false };
    for (let passed = 0; passed < seconds; passed += 5) {
      times = advanceProblemTimes(times, observation, record.open, 5000);
      record = queueDueAlerts(record, { observation, times, afterMs: 60_000, revision: 1, now: 0 });
    }
  }
  return record.unsent.length === 0 ? [] : formatAlertBody('a', record, 'text').trim().split('\n');
}

const broken = { phase: 'failed', reason: 'build', lastFailure: 'build' } as const;
const unitStates = { 'web.service': 'failed', 'db.service': 'done', 'job.service': 'waiting' };
const units = Object.entries(unitStates).map(([unit, state]) => ({ unit, state }));
const stuck = (code: string, commit = 'b'.repeat(40)): CommitFacts =>
  factsOf(
    { commit, phase: 'failed', reason: 'rollout' },
    { rollout: { state: 'stuck', stuckAt: { code }, units } },
  );

test('each failed commit has one alert, however often it is tried, and a deploy ends them', () => {
  const commit = 'b'.repeat(40);
  expect(
    alertsOf(
      [factsOf(broken), 5],
      [factsOf({ phase: 'waiting', reason: 'retry' }), 30],
      [factsOf({ phase: 'building' }), 600],
      [factsOf(broken), 600],
      [stuck('failed'), 15],
      [factsOf({ commit, phase: 'failed', reason: 'rolled-back' }), 600],
      [factsOf({ commit: 'c'.repeat(40), phase: 'deployed' }), 130],
    ),
  ).toEqual([
    'Began: Commit aaaaaaa of shop has failed while building',
    '  See why: musterctl rollout log shop',
    'Began: Commit bbbbbbb of shop has failed while rolling out',
    '  See why: musterctl status shop',
    'Ended: Commit bbbbbbb of shop has failed while rolling out',
  ]);
});

test('a rollout that is stuck for a moment, or waits for less than a minute, has none', () => {
  const deployed = [factsOf({ phase: 'deployed' }), 5] as const;
  expect(alertsOf([stuck('failed'), 5], deployed)).toEqual([]);
  expect(alertsOf([stuck('blocked'), 50], deployed)).toEqual([]);
  expect(alertsOf([stuck('blocked'), 70])).toHaveLength(2);
});

test.each([
  [true, 'job-failed', 'sync.service', factsOf(broken)],
  [true, 'job-failed', 'sync.service', factsOf({ phase: 'building' }, { isOpen: true })],
  [false, 'job-failed', 'sync.service', factsOf({ phase: 'deployed' })],
  [false, 'job-failed', 'sync.service', factsOf({ phase: 'waiting', reason: 'interrupted' })],
  [true, 'job-failed', 'sync.service', factsOf({ phase: 'failed', number: 2, since: 200 })],
  [false, 'job-failed', 'sync.service', factsOf({ phase: 'failed', number: 2, since: 50 })],
  [false, 'job-hanging', 'sync.service', factsOf(broken)],
  [true, 'unit-failed', 'web.service', stuck('failed')],
  [false, 'unit-failed', 'web.service', factsOf(broken)],
  [false, 'unit-failed', 'db.service', stuck('failed')],
  [false, 'unit-failed', 'job.service', stuck('failed')],
  [false, 'machine-absent', 'web.service', stuck('failed')],
])('it is %s that the commit covers %s of %s (%#)', (isCovered, code, unit, facts) => {
  const problem = { code, key: code, title: '', why: '', remedy: '', units: [unit], since: 100 };
  expect(isCoveredByCommit(problem, facts)).toBe(isCovered);
});
