import type { AttemptBody, ProjectsBody, TimersBody } from '@muster/protocol/bodies';
import { judgeCommit } from './commit-verdict.ts';
import type { CommitEvidence, ProjectSummary } from './commit-verdict.ts';
import { CommitObserver } from './wait-for-commit.ts';

const [own, other] = ['a'.repeat(40), 'b'.repeat(40)];
const attemptOf = (more: Partial<AttemptBody>) =>
  ({ project: 'shop', unit: 'sync.service', commit: own, number: 4, ...more }) as AttemptBody;
const summaryOf = (more: object) =>
  ({ project: 'shop', number: 4, restores: null, state: 'done', ...more }) as ProjectSummary;
const head = { commit: other };
const inNewHead = { isContained: true, hasSyncedSince: true };
const stuck = { phase: 'failed', reason: 'rollout' } as const;
const undone = { phase: 'failed', reason: 'rolled-back' } as const;
const atomic = { state: 'stuck', isAtomic: true };
const undoes = { number: 4, why: 'it crashed' };
const stopped = { follows: { stopped: { why: 'no timer' } } };

test.each<[string, string, Partial<AttemptBody>, object, Partial<CommitEvidence>]>([
  ['deployed', 'it is rolled out', {}, {}, {}],
  ['pending', 'it is built again', { phase: 'building', lastFailure: 'build' }, {}, {}],
  ['failed', 'it is refused', { phase: 'refused', reason: 'plan' }, {}, {}],
  ['failed', 'an undo holds it', { phase: 'held', reason: 'before-undo' }, {}, {}],
  ['stuck', 'its rollout is stuck', stuck, {}, {}],
  ['pending', 'its rollback is next', stuck, atomic, {}],
  ['stuck', 'it is not rolled back', stuck, { ...atomic, notUndone: 'no unit has failed' }, {}],
  ['pending', 'it is being rolled back', undone, { number: 5, undoes, state: 'rolling' }, {}],
  ['stuck', 'its rollback is stuck', undone, { number: 5, undoes, state: 'stuck' }, {}],
  ['failed', 'it was rolled back', undone, { number: 5, undoes }, {}],
  ['failed', 'an apply has replaced it', {}, { number: 5 }, {}],
  ['pending', 'an undo to it is under way', {}, { number: 6, restores: 4, state: 'rolling' }, {}],
  ['pending', 'no sync has asked yet', head, {}, { isContained: false }],
  ['failed', 'it is on another branch', head, {}, { isContained: false, hasSyncedSince: true }],
  ['failed', 'nothing says that the head has it', head, {}, { hasSyncedSince: true }],
  ['failed', 'a force-push has removed it', head, {}, { isContained: false, wasSeen: true }],
  ['pending', 'the branch may have been reset to it', head, {}, { isContained: true }],
  ['deployed', 'a head with it is deployed', head, {}, inNewHead],
  ['deployed', 'the last head of stopped syncs has it', head, stopped, { isContained: true }],
  ['deployed', 'the head after it is deployed', head, {}, { wasSeen: true }],
  ['failed', 'a head with it has failed', { ...head, phase: 'failed' }, {}, inNewHead],
  ['failed', 'it waits for syncs that have stopped', { phase: 'waiting' }, stopped, {}],
  ['failed', 'syncs have stopped', head, stopped, {}],
])('a commit is %s if %s', (result, _, attempt, summary, more) => {
  const evidence = {
    commit: own.slice(0, 7),
    attempt: attemptOf({ phase: 'deployed', ...attempt }),
    summary: summaryOf(summary),
    isContained: null,
    wasSeen: false,
    hasSyncedSince: false,
    ...more,
  };
  expect(judgeCommit(evidence).result).toBe(result);
});

test('only a run that began after the wait, and has reached git, counts as a later sync', async () => {
  let run = {};
  const attempt = attemptOf({ phase: 'deployed', runRevision: 5 });
  const client = {
    timers: async () => ({ timers: [{ activates: 'sync.service', run }] }) as unknown as TimersBody,
    projects: async (): Promise<ProjectsBody> => ({
      revision: 9,
      projects: [summaryOf({ attempt })],
    }),
  };
  const observer = new CommitObserver(client, 'shop', own);
  const seen = [];
  for (run of [
    { at: 1, result: 'success' },
    { at: 2, result: 'success' },
    { at: 3, result: 'running' },
    { at: 3, result: 'exit-code', failure: '1/FAILURE' },
    { at: 4, result: 'success' },
    { at: 5, result: 'running' },
  ])
    seen.push((await observer.poll()).evidence.hasSyncedSince);
  expect(seen).toEqual([false, false, false, false, true, true]);
});

describe('before any sync has reported on the project', () => {
  const timer = { unit: 'a.timer', machine: null, next: null, last: null, run: null };
  const observerBeside = (activates: string): CommitObserver => {
    const attempt = attemptOf({ project: 'wiki', unit: 'sync-wiki.service' });
    const projects = [summaryOf({ project: 'wiki', attempt })];
    const client = {
      timers: async () => ({ revision: 9, timers: [{ ...timer, activates }] }),
      projects: async () => ({ revision: 9, projects }),
    };
    return new CommitObserver(client, 'shop', own);
  };

  afterEach(() => jest.useRealTimers());

  test('a new sync gets two minutes, and then its log is named', async () => {
    jest.useFakeTimers();
    const observer = observerBeside('sync-shop.service');
    expect(judgeCommit((await observer.poll()).evidence).result).toBe('pending');
    jest.advanceTimersByTime(120_000);
    await expect(observer.poll()).rejects.toThrow('"musterctl logs sync-shop.service"');
  });

  test.each(['sync-wiki.service', 'report.service'])('%s is not waited for', async (unit) => {
    await expect(observerBeside(unit).poll()).rejects.toThrow('which projects follow git');
  });
});
