import type { Project, ProjectRevision } from '../model/project.ts';
import type { AttemptStep, CommitPhase, SyncAttempt, SyncRun } from '../model/sync-attempt.ts';
import type { UnitState } from '../model/unit-state.ts';
import type { Revision } from '../model/unit.ts';

/*
 * The rules for the commits that syncs find, and for undos.
 *
 * A sync reports its steps up to `applied`. What follows is derived from the project's revisions,
 * so it is right without another sync.
 *
 * An undo has two effects:
 * 1. The undone commit stays undone. Syncs recognise it by the hash of its units, or by its id if
 *    a variable has changed those units. See `isCommitUndone`.
 * 2. An undo by a person holds all other commits from before it. See `undoHoldOf`.
 * A later commit that changes the project ends both, and so does `rollout retry`.
 */

/** The reasons for a phase. Their texts quote nothing, so readers and alerts may have them. */
export const commitReasons = {
  interrupted: 'its sync was interrupted, and the next one tries again',
  retry: 'the next sync tries again',
  replaced: 'another revision has replaced it',
  undone: 'it was rolled back',
  'before-undo': 'it is from before a rollback',
  files: 'its files have a mistake',
  plan: 'the cluster does not accept its plan',
  fetch: 'it cannot be fetched or verified',
  build: 'its build has failed',
  rollout: 'its rollout is stuck',
  'rolled-back': 'its rollout has failed, and was rolled back',
} as const;

export interface CommitFate {
  readonly phase: CommitPhase;
  readonly reason?: keyof typeof commitReasons;
  /** The project's revision with the units of the commit, once it is applied. */
  readonly number?: number;
}

/** What the cluster knows besides the attempt. */
export interface AttemptFacts {
  /** Undefined before the first revision. */
  readonly project: Project | undefined;
  /** The project's stored revisions, oldest first. */
  readonly revisions: readonly ProjectRevision[];
  /** Whether the rollout of the current revision will not go on by itself. */
  readonly isStuck: boolean;
  /** The state of the sync's service on the machine of the run. */
  readonly syncState: SyncState | undefined;
}

type SyncState = Pick<UnitState, 'activeState' | 'invocationId' | 'since'>;

const failures: Partial<Record<SyncAttempt['step'], CommitFate>> = {
  'fetch-failed': { phase: 'failed', reason: 'fetch' },
  'files-refused': { phase: 'refused', reason: 'files' },
  'plan-refused': { phase: 'refused', reason: 'plan' },
  'build-failed': { phase: 'failed', reason: 'build' },
};

/** Says what has become of the commit of an attempt. */
export function attemptFate(attempt: SyncAttempt, facts: AttemptFacts): CommitFate {
  const { step, run } = attempt;
  if (step === 'applied') return fateOfApplied(attempt, facts);
  if (step === 'fetching' || step === 'building')
    return isRunning(run, facts.syncState)
      ? { phase: step }
      : { phase: 'waiting', reason: 'interrupted' };
  // Of a retry and an undo, the later one counts.
  const isTakenBack =
    step === 'retry' && (lastUndoByHand(facts.revisions)?.createRevision ?? 0) >= run.revision;
  if (isTakenBack && facts.project?.source?.commit === attempt.commit)
    return fateOfApplied(attempt, facts);
  if (step === 'held' && undoHoldOf(facts.project, facts.revisions, attempt) !== null)
    return { phase: 'held', reason: 'before-undo' };
  return failures[step] ?? { phase: 'waiting', reason: 'retry' };
}

/** Returns the fate that a step stands for if it is a failure. */
export function failureOfStep(step: AttemptStep | undefined): CommitFate | undefined {
  return step && failures[step];
}

/** Writes of states are rate-limited, so the state can still be that of the run before. */
function isRunning(run: SyncRun, state: SyncState | undefined): boolean {
  if (state === undefined) return false;
  if (state.invocationId !== run.invocationId) return state.since < run.at;
  return state.activeState === 'activating' || state.activeState === 'active';
}

function fateOfApplied(
  { commit }: SyncAttempt,
  { project, revisions, isStuck }: AttemptFacts,
): CommitFate {
  if (project?.source?.commit !== commit) return { phase: 'waiting', reason: 'replaced' };
  const number = project.source.revision || project.revision;
  // The leader's undo of another revision says nothing about this one.
  const undo = revisions.findLast(
    (each) =>
      each.number > number &&
      each.restores !== undefined &&
      (each.undoes?.number ?? number) === number,
  );
  if (undo?.undoes !== undefined) return { phase: 'failed', reason: 'rolled-back', number };
  if (undo?.restores !== undefined && undo.restores < number)
    return { phase: 'held', reason: 'undone', number };
  if (project.done.includes(number)) return { phase: 'deployed', number };
  if (number !== project.revision) return { phase: 'held', reason: 'replaced', number };
  return isStuck
    ? { phase: 'failed', reason: 'rollout', number }
    : { phase: 'rolling-out', number };
}

/** An undo that holds the commits from before it. */
export interface UndoHold {
  /** The project's revision that is the undo. */
  readonly number: number;
  /** In ms since the epoch. */
  readonly at: number;
  /** The commit that a sync had seen before the undo, if it is still the latest. */
  readonly seenCommit?: string;
}

/**
 * Returns the last undo by a person, unless a sync has applied a commit since or it was released.
 * The leader's undo holds nothing: the next commit may be the fix, and is undone too if it fails.
 */
export function undoHoldOf(
  project: Pick<Project, 'syncedRevision'> | undefined,
  revisions: readonly ProjectRevision[],
  attempt: Pick<SyncAttempt, 'commit' | 'seenAt' | 'releasedUndo'> | undefined,
): UndoHold | null {
  const undo = lastUndoByHand(revisions);
  // Without `syncedRevision`, an undo of long ago could not be told from one that still counts.
  if (undo === undefined || !project?.syncedRevision) return null;
  if (undo.number <= project.syncedRevision || attempt?.releasedUndo === undo.createRevision)
    return null;
  const wasSeen = attempt !== undefined && attempt.seenAt < undo.createRevision;
  return {
    number: undo.number,
    at: undo.origin.at ?? 0,
    ...(wasSeen && { seenCommit: attempt.commit }),
  };
}

function lastUndoByHand(revisions: readonly ProjectRevision[]): ProjectRevision | undefined {
  return revisions.findLast(({ restores, undoes }) => restores !== undefined && !undoes);
}

/** git has whole seconds, so a commit from the second of the undo counts as a later one. */
export function isCommitHeld(
  hold: UndoHold | undefined,
  { commit, committedAt }: { readonly commit: string; readonly committedAt?: number | undefined },
): boolean {
  if (hold === undefined) return false;
  return commit === hold.seenCommit || (committedAt ?? Infinity) + 1000 <= hold.at;
}

interface ListedRevision {
  readonly number: number;
  readonly restores: number | null;
  readonly origin: { readonly commit?: string };
}

/**
 * Whether the project's current revision undoes this commit. With a changed variable, the commit has
 * units that the cluster has never seen, but a new password must not bring a bad version back.
 * @param revisions - oldest first
 * @param source - the last commit that a sync has accepted, and the revision with its units
 */
export function isCommitUndone(
  commit: string,
  revisions: readonly ListedRevision[],
  source: { readonly commit: string; readonly revision: number } | undefined,
): boolean {
  const current = revisions.at(-1);
  if (current === undefined || current.restores === null) return false;
  const undone = revisions.findLast((each) => each.restores === null);
  if (undone?.origin.commit === undefined || undone.origin.commit === current.origin.commit)
    return false;
  // A later commit that has changed nothing in the project has no revision of its own.
  const hasSameUnits = source?.commit === commit && source.revision === undone.number;
  return hasSameUnits || commit.startsWith(undone.origin.commit);
}

/** What a sync says about a commit. Without `log`, the stored one of that commit stays. */
export type AttemptReport = Pick<
  SyncAttempt,
  'project' | 'unit' | 'commit' | 'subject' | 'author' | 'committedAt' | 'run' | 'isByDeployer'
> & { readonly step: AttemptStep; readonly error?: string; readonly log?: string };

/**
 * Returns the record after a report. Null if the report has no news, or is from a run that began
 * before the one that has written last.
 */
export function attemptAfterReport(
  stored: SyncAttempt | undefined,
  report: AttemptReport,
  now: { readonly at: number; readonly revision: Revision },
): SyncAttempt | null {
  if (stored !== undefined && report.run.revision < stored.run.revision) return null;
  const { step, error = '' } = report;
  const same = stored?.commit === report.commit ? stored : undefined;
  const isUnderWay = step === 'fetching' || step === 'building';
  const { failedStep, ...before } = same ?? { seenAt: now.revision, retries: 0, log: '' };
  const failed = isUnderWay ? failedStep : failureOfStep(step) && step;
  const next: SyncAttempt = {
    ...before,
    ...report,
    error,
    since: same?.step === step ? same.since : now.at,
    ...(failed && { failedStep: failed }),
    ...(stored?.releasedUndo !== undefined && { releasedUndo: stored.releasedUndo }),
    modRevision: stored?.modRevision ?? 0,
  };
  const compared = ['unit', 'step', 'subject', 'error', 'log'] as const;
  const isOtherRun = isUnderWay && same?.run.invocationId !== report.run.invocationId;
  return isOtherRun || compared.some((field) => same?.[field] !== next[field]) ? next : null;
}

/**
 * Returns the record after `rollout retry`, or null if the commit needs none. A stuck rollout is
 * retried by itself, without a sync.
 */
export function attemptAfterRetry(
  stored: SyncAttempt,
  facts: AttemptFacts,
  now: { readonly at: number; readonly revision: Revision },
): SyncAttempt | null {
  const { phase, reason } = attemptFate(stored, facts);
  const hasEnded = phase === 'held' || phase === 'refused' || phase === 'failed';
  if (!hasEnded || reason === 'rollout' || reason === 'replaced') return null;
  const { failedStep: _failedStep, ...rest } = stored;
  const undo = phase === 'held' ? lastUndoByHand(facts.revisions) : undefined;
  return {
    ...rest,
    step: 'retry',
    since: now.at,
    // A run that is under way has not seen the retry, and must not overwrite it.
    run: { ...stored.run, revision: now.revision + 1 },
    retries: stored.retries + 1,
    ...(undo && { releasedUndo: undo.createRevision }),
  };
}
