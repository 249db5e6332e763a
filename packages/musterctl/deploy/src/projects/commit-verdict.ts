import { isUndoDue, rollingBackPhrase } from '@muster/core/projects/atomic-undo';
import type { AttemptBody, ProjectsBody } from '@muster/protocol/bodies';

export type ProjectSummary = ProjectsBody['projects'][number];

/** What a wait for a commit knows after a poll. */
export interface CommitEvidence {
  /** The id of the awaited commit, which may be shortened. */
  readonly commit: string;
  /** What has become of the latest commit that a sync has found. */
  readonly attempt: AttemptBody | undefined;
  /** Undefined before the project's first revision. */
  readonly summary: ProjectSummary | undefined;
  /** Whether that commit descends from the awaited one. Null if git cannot tell. */
  readonly isContained: boolean | null;
  /** Whether an earlier poll has found the awaited commit itself. */
  readonly wasSeen: boolean;
  /** Whether a sync that began after the wait has asked git. */
  readonly hasSyncedSince: boolean;
}

interface CommitVerdict {
  /** `stuck` is a failure if it lasts. */
  readonly result: 'pending' | 'deployed' | 'stuck' | 'failed';
  readonly text: string;
}

const pendingPhrases: Partial<Record<AttemptBody['phase'], string>> = {
  waiting: 'waits for a sync',
  fetching: 'is being fetched',
  building: 'is being built',
  'rolling-out': 'is being rolled out',
};

/** Decides whether a wait is over. A later commit stands in for one that it contains. */
export function judgeCommit(evidence: CommitEvidence): CommitVerdict {
  const { commit, attempt, summary, isContained, wasSeen, hasSyncedSince } = evidence;
  const name = `commit ${commit.slice(0, 7)}`;
  if (attempt?.commit.startsWith(commit)) return judgeAttempt(name, attempt, summary);

  const { ref = 'the followed branch', stopped } = summary?.follows ?? {};
  // Until a later sync has asked git, the branch may have been reset to the awaited commit.
  const isHeadCurrent = wasSeen || hasSyncedSince;
  if (attempt !== undefined) {
    const head = attempt.commit.slice(0, 7);
    if ((isContained ?? wasSeen) && (isHeadCurrent || stopped !== undefined))
      return judgeAttempt(`${name} is superseded by ${head}, which`, attempt, summary);
    if (isHeadCurrent) {
      const doubt =
        isContained === null
          ? 'and git cannot tell here whether that contains it: run this in a checkout'
          : 'which does not contain it';
      return { result: 'failed', text: `${name} is not deployed: ${ref} is at ${head}, ${doubt}` };
    }
  }
  return stopped === undefined
    ? { result: 'pending', text: `${name} waits for a sync` }
    : { result: 'failed', text: `${name} is not deployed: ${stopped.why}` };
}

function judgeAttempt(
  name: string,
  { project, phase, reason, why, number }: AttemptBody,
  summary: ProjectSummary | undefined,
): CommitVerdict {
  const stopped = summary?.follows?.stopped;
  if (phase === 'waiting' && stopped !== undefined)
    return { result: 'failed', text: `${name} is not deployed: ${stopped.why}` };
  const pending = pendingPhrases[phase];
  const detail = summary?.why ? `: ${summary.why}` : '';
  if (pending !== undefined)
    return {
      result: 'pending',
      text: `${name} ${pending}${phase === 'rolling-out' ? detail : ''}`,
    };
  const notDeployed = `${name} is not deployed: ${why ?? phase}`;
  const seeStatus = `see "musterctl status ${project}"`;
  if (reason === 'rollout' && summary !== undefined && isUndoDue(summary))
    return { result: 'pending', text: `${name} has failed, and a rollback is next${detail}` };
  if (reason === 'rollout') {
    const stays = summary?.notUndone ? `; it is not rolled back: ${summary.notUndone}` : '';
    return { result: 'stuck', text: `${notDeployed}${detail}${stays}; ${seeStatus}` };
  }
  if (reason === 'rolled-back' && summary?.undoes !== undefined && summary.state !== 'done') {
    if (summary.state === 'rolling') return { result: 'pending', text: rollingBackPhrase(name) };
    return {
      result: 'stuck',
      text: `${name} has failed, and its rollback is stuck${detail}; ${seeStatus}`,
    };
  }
  if (phase !== 'deployed') return { result: 'failed', text: `${notDeployed}; ${seeStatus}` };

  // The revision with the commit's units was completed once, but another may have followed.
  if (summary === undefined || (summary.number !== number && summary.restores !== number)) {
    const text = `${name} is not what runs: another revision has replaced it; ${seeStatus}`;
    return { result: 'failed', text };
  }
  if (summary.state === 'done')
    return { result: 'deployed', text: `${name} is deployed as revision ${summary.number}` };
  return summary.state === 'stuck'
    ? { result: 'stuck', text: `${name} is not deployed: its rollout is stuck${detail}` }
    : { result: 'pending', text: `${name} is being rolled out${detail}` };
}
