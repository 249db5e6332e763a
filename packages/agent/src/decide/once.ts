import type { StateReport } from '@muster/core/interfaces/agent-registry';
import { isHolder } from '@muster/core/model/assignment';
import type { Assignment } from '@muster/core/model/assignment';
import { describeFailedJobRun, isOnceJobDone } from '@muster/core/model/job-run';
import type { JobRun, JobRunMark, JobRunStage } from '@muster/core/model/job-run';
import { failureStatusText } from '@muster/core/status/failure-phrases';
import { isStartRequested, isRunningOrChanging } from './predicates.ts';
import type { JobType, MachineFacts, UnitInput } from './unit-task.ts';

/*
 * The rules for a job with `Once=yes`. The leader decides whether it runs, and says so in the
 * assignment. The agent passes that on to systemd as a mark, and reports what became of the mark.
 */

/** Returns the stage of the assigned run, or undefined if this machine has no mark for that run. */
function stageOf({ assignment, mark }: UnitInput): JobRunStage | undefined {
  return mark != null && mark.run === assignment?.run?.id ? mark.stage : undefined;
}

/** Whether the leader has given the run to this boot of this machine, and still waits for it. */
function isOpenHere({ run, machine }: Assignment, bootId: string): boolean {
  return run?.outcome === 'open' && run.machine === machine && run.bootId === bootId;
}

function isLaunched(assignment: Assignment): boolean {
  return isHolder(assignment) && assignment.desiredState === 'launched';
}

/**
 * Whether a launched job waits for the leader: it has no permit yet, or its open run was withdrawn or
 * belongs to another machine or boot.
 */
export function isAwaitingRunPermit(input: UnitInput, bootId: string): boolean {
  const { assignment } = input;
  if (assignment?.run === undefined || !isLaunched(assignment)) return false;
  if (assignment.run === null) return true;
  // The leader learns of a withdrawn permit from the unit's state, which needs a checkpoint.
  const isWithdrawn = stageOf(input) === 'withdrawn' && input.checkpoint !== null;
  return assignment.run.outcome === 'open' && (isWithdrawn || !isOpenHere(assignment, bootId));
}

/** Returns the job's next mark, null to remove its mark, or undefined to leave it unchanged. */
export function nextRunMark(input: UnitInput, bootId: string): JobRunMark | null | undefined {
  const { assignment, mark } = input;
  if (assignment?.run === undefined) return undefined;
  const { run } = assignment;
  const stage = run === null ? undefined : nextStage(stageOf(input), run, assignment, bootId);
  // Remove the mark of another version, or units that require this job could start too early.
  if (run === null || stage === undefined) return mark == null ? undefined : null;
  return stage === stageOf(input) ? undefined : { run: run.id, stage };
}

function nextStage(
  stage: JobRunStage | undefined,
  { outcome }: JobRun,
  assignment: Assignment,
  bootId: string,
): JobRunStage | undefined {
  if (outcome === 'succeeded' || outcome === 'skipped') return outcome;
  if (stage !== undefined && stage !== 'permitted') return stage;
  if (isOpenHere(assignment, bootId)) return isLaunched(assignment) ? 'permitted' : 'withdrawn';
  return stage === 'permitted' ? 'withdrawn' : undefined;
}

/** Returns the job that systemd needs for a launched unit with `Once=yes`. */
export function systemdJobForOnceUnit(
  input: UnitInput,
  assignment: Assignment,
  { bootId, fenced, recoveryOf }: MachineFacts,
): JobType | null {
  const { checkpoint, loaded } = input;
  const stage = stageOf(input);
  const isNew = checkpoint?.run !== assignment.run?.id;
  const isUnused = stage === undefined || stage === 'permitted';
  if (!isOpenHere(assignment, bootId) || !isUnused) {
    // After an undo, another version may still be running. A restart ends it, and the mark keeps
    // this version from starting.
    const isOtherAtWork = isNew && stage === undefined && input.mark?.stage === 'begun';
    return isOtherAtWork && loaded?.activeState === 'activating' ? 'restart' : null;
  }
  const isDown = !isRunningOrChanging(loaded);
  // If the permit is unused, an active unit must be left over from an earlier run.
  const isOfEarlierRun = isNew || stage === undefined || loaded?.activeState === 'active';
  if (isOfEarlierRun) return isDown ? 'start' : 'restart';
  // No earlier start has reached the job's first command, so starting it again repeats nothing.
  const isAskedAgain =
    checkpoint?.desiredState !== 'launched' ||
    checkpoint.pending !== null ||
    checkpoint.restarts < assignment.restarts ||
    isStartRequested(assignment, checkpoint);
  if (isAskedAgain) return 'start';
  if (!isDown || loaded?.job != null) return null;
  return fenced.has(input.unit) || recoveryOf?.(input) != null ? 'start' : null;
}

/**
 * Corrects the state of a job with `Once=yes`. systemd knows only this boot of this machine, and
 * would call a job skipped that has succeeded, or say nothing of one that has failed elsewhere.
 */
export function withOnceRunResult(plain: StateReport, input: UnitInput): StateReport {
  const { unit, assignment, checkpoint, mark, loaded } = input;
  if (assignment?.run === undefined) return plain;
  const { run } = assignment;
  const isCurrent = checkpoint?.answers === assignment.modRevision && checkpoint.pending === null;
  const isOwnSkip = isCurrent && stageOf(input) === 'permitted' && plain.isSkipped === true;
  const stage = isOwnSkip ? 'skipped' : stageOf(input);
  const marked = mark == null ? plain : { ...plain, mark: { ...mark, stage: stage ?? mark.stage } };
  // Once the run has ended, a start job that another unit has queued cannot change its result.
  const mayBegin = loaded?.job != null && run?.outcome === 'open' && stage !== 'failed';
  const isOver = (!isRunningOrChanging(loaded) || plain.subState === 'exited') && !mayBegin;
  if (run === null || !isCurrent || !isLaunched(assignment) || !isOver) return marked;
  if (plain.problem !== null) return marked;
  const { isSkipped: _, ...state } = marked;
  if (isOnceJobDone(stage)) {
    if (plain.activeState === 'failed') return state;
    return { ...state, result: 'success', ...(stage === 'skipped' ? { isSkipped: true } : {}) };
  }
  if (stage === 'failed') {
    const status = plain.activeState === 'failed' ? failureStatusText(plain) : null;
    return { ...state, problem: describeFailedJobRun(unit, { ...run, outcome: 'failed' }, status) };
  }
  if (run.outcome !== 'open') return { ...state, problem: describeFailedJobRun(unit, run) };
  const hasFailedToStart = stage === 'permitted' && state.result !== 'success';
  return hasFailedToStart ? state : { ...state, result: null };
}
