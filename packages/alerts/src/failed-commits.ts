import { renderProjects, renderRollout } from '@muster/control/projects/render-projects';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { PlacementExplainer } from '@muster/core/interfaces/explainer';
import { isRestorePending } from '@muster/core/recovery/restore';
import type { ClusterProblem } from '@muster/core/status/finding';
import { stalledRolloutMs } from '@muster/core/status/stall-times';
import { surgeNameOf } from '@muster/core/unit-file/surge-name';
import { templateOrName } from '@muster/core/unit-file/unit-name';
import type { AlertSubject } from './subjects.ts';

/*
 * A commit that fails has one alert, which takes the place of those for the failure of its sync and
 * of its units. Its texts are fixed, because the output of a sync may quote values.
 */

type RolloutBody = ReturnType<typeof renderRollout>;
type AttemptBody = NonNullable<RolloutBody['attempt']>;

export interface CommitFacts {
  readonly attempt: AttemptBody;
  /** Whether the project has an open alert, for this commit or an earlier one. */
  readonly isOpen: boolean;
  /** The project's rollout, if it is that of a commit or the automatic undo of one. */
  readonly rollout?: Pick<RolloutBody, 'state' | 'stuckAt' | 'units' | 'follows'>;
}

const failurePhrases: Partial<Record<NonNullable<AttemptBody['reason']>, string>> = {
  fetch: 'has failed while fetching',
  files: 'is refused, because its files have a mistake',
  plan: 'is refused, because the cluster does not accept its plan',
  build: 'has failed while building',
  rollout: 'has failed while rolling out',
  'rolled-back': 'has failed while rolling out, and was rolled back',
};

const unfinishedPhases: readonly string[] = ['waiting', 'fetching', 'building', 'rolling-out'];
/** A rollout can look stuck for a moment, so two passes have to agree. */
const failedRolloutMs = 10_000;

const keyOf = (project: string): string => `commit/${project}`;

export function readCommitFacts(
  snapshot: ClusterSnapshot,
  explainer: PlacementExplainer,
  now: number,
): CommitFacts[] {
  if (isRestorePending(snapshot.restore)) return [];
  const { projects, firstAttempts = [] } = renderProjects(snapshot, explainer);
  const factsOf = (attempt: AttemptBody): CommitFacts => ({
    attempt,
    isOpen: snapshot.notified?.open.some(({ key }) => key === keyOf(attempt.project)) === true,
  });
  const later = projects.flatMap(({ project, attempt, follows, number, state, since }) => {
    if (attempt === undefined) return [];
    const isOfCommit = number === follows?.revision && state !== 'done';
    const isOfUndo = follows?.failure !== undefined && state !== 'stuck';
    // A rollout that neither ends nor fails has no alert of its commit, so it needs the usual ones.
    const isStalled = state === 'rolling' && now - (since ?? now) >= stalledRolloutMs;
    if ((!isOfCommit && !isOfUndo) || isStalled) return factsOf(attempt);
    return { ...factsOf(attempt), rollout: renderRollout(snapshot, explainer, project) };
  });
  return [...firstAttempts.map(factsOf), ...later];
}

/** Returns the alert of a failed commit. While a sync is at work, the last alert stays open. */
export function commitSubjectOf({ attempt, rollout }: CommitFacts): AlertSubject | null {
  const { project, commit, phase, reason, lastFailure } = attempt;
  const common = { key: keyOf(project), code: 'commit-failed', blockedUnits: [], down: [] };
  const failure = phase === 'failed' || phase === 'refused' ? reason : lastFailure;
  const phrase = failure && failurePhrases[failure];
  if (phrase === undefined)
    return unfinishedPhases.includes(phase)
      ? { ...common, title: '', why: '', remedy: '', isExcused: true }
      : null;

  const isOfRollout = failure === 'rollout' || failure === 'rolled-back';
  const command = isOfRollout ? `musterctl status ${project}` : `musterctl rollout log ${project}`;
  // A fetch that fails, and a rollout that only waits, get the usual time to go on by themselves.
  const mayGoOn =
    failure === 'fetch' || (failure === 'rollout' && rollout?.stuckAt?.code !== 'failed');
  return {
    ...common,
    commit,
    title: `Commit ${commit.slice(0, 7)} of ${project} ${phrase}`,
    why: 'The commit is not deployed.',
    remedy: `See why: ${command}`,
    recovery: [command],
    isExcused: false,
    ...(!mayGoOn && { afterMs: failure === 'rollout' ? failedRolloutMs : 0 }),
  };
}

/** Whether the alert of a commit says, or will say, what this problem would. */
export function isCoveredByCommit(problem: ClusterProblem, facts: CommitFacts): boolean {
  const { code, project, units = [] } = problem;
  const { attempt, rollout } = facts;
  if (project === attempt.project && code.startsWith('commit-')) return true;
  if (project === attempt.project && code === 'rollout-stuck') return rollout !== undefined;
  if (!/^(unit-|job-failed|change-failed)/.test(code) || units.length === 0) return false;
  if (units.includes(attempt.unit))
    return code.endsWith('-failed') && hasSyncFailedOnCommit(problem, facts);
  const covered = unitsOfFailure(facts);
  return units.every((unit) => covered.includes(unit));
}

/** The job counts as failed until a run ends well, and so also while it builds the correction. */
function hasSyncFailedOnCommit(
  { since }: ClusterProblem,
  { attempt, isOpen }: CommitFacts,
): boolean {
  const { phase, reason, lastFailure } = attempt;
  if (lastFailure !== undefined) return true;
  // A failed run can still be reported for a while after a later one has applied a commit.
  if (attempt.number !== undefined && (since ?? Infinity) < attempt.since) return true;
  return isOpen && unfinishedPhases.includes(phase) && reason !== 'interrupted';
}

/** A unit that the rollout has not reached, or is done with, fails for a cause of its own. */
function unitsOfFailure({ rollout, isOpen }: CommitFacts): string[] {
  if (rollout === undefined) return [];
  // The units of a failed commit stay failed while they wait for the correction.
  const isCorrecting = isOpen && rollout.state === 'rolling';
  const states = ['failed', 'changing', 'blocked', ...(isCorrecting ? ['waiting'] : [])];
  const units = rollout.units.flatMap(({ unit, state }) => (states.includes(state) ? unit : []));
  return [...units, rollout.follows?.failure?.unit ?? []]
    .flat()
    .flatMap((unit) => [unit, surgeNameOf(unit), templateOrName(unit)]);
}
