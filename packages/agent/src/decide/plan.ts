/*
 * How the agent decides what to do with one unit.
 *
 * It has three sources: the assignment says what the leader wants, systemd says what runs, and the
 * checkpoint in /run/muster says what the agent has already asked systemd to do. Jobs follow from
 * the difference between the assignment and the checkpoint. Comparing with what runs would repeat a
 * finished oneshot, and stop a service that its timer has started. The cases of the assignment are:
 *
 * - Launched: the unit is started. It is restarted if it gets a file or secrets that need a
 *   restart, if `restarts` has grown, if the leader names its run as unhealthy, or if it was
 *   destroyed and submitted again. If only `starts` has grown, it is started if it is down.
 * - Loaded: the file is written. The unit is stopped if it was launched, or if `restarts` has
 *   grown.
 * - Leaving: the unit is stopped, whoever has started it, because another machine waits for that.
 * - Released: another machine takes the unit over. It may run on here, but is never started.
 * - None: the unit is stopped. Once it is down, a later pass removes its file and its checkpoint.
 *
 * Only two things are repaired without a new assignment. A unit file that is missing or differs is
 * written again. A launched unit that is down is started again if it has `Restart=always`
 * (`healing.ts`), if it went down with another unit (`dependents.ts`), or if it was stopped because
 * the machine had lost its lease.
 *
 * A job takes the checkpoint through two steps. `act/applier.ts` first saves it with the job as
 * `pending`, and then asks systemd. Once systemd has accepted the job, it saves a checkpoint that
 * matches the assignment. If musterd dies in between, the next one finds the pending job, and tells
 * from systemd whether it took effect: a start did if the unit runs, and a restart did if the unit
 * has a new invocation id. In doubt, the job is requested again. A reboot discards the checkpoints,
 * so all launched units then start as if they were new. `file-changes.ts` splits some restarts
 * into a stop and a start, and holds back the new file of a job that runs.
 *
 * These rules must always hold:
 *
 * - No start or restart is requested before its checkpoint is saved, or a crash could repeat one
 *   that has worked. A stop goes ahead without that, because it may be what frees a full /run.
 * - Without a valid lease, the assignment may have been withdrawn long ago. The agent then only
 *   finishes stops and restarts that have begun, and starts units that have gone down, as above. It
 *   never starts one with `OnPartition=stop`, or a timer that can fail over.
 * - Nothing is started while the machine shuts down.
 * - During the hold after a restore, no unit gets a task. Nor does a kept one later (`kept.ts`).
 */

import type { UnitCheckpoint } from '@muster/core/interfaces/local-state';
import { mustWithholdUnitFile } from '@muster/core/model/assignment';
import type { Assignment } from '@muster/core/model/assignment';
import { isAutoRestartSubState } from '@muster/core/model/unit-state';
import { isTriggerUnit } from '@muster/core/options/companions';
import {
  isHealthRestartDue,
  isStartRequested,
  isUnitStopping,
  isRunningOrChanging,
} from './predicates.ts';
import { requestForHealing } from './healing.ts';
import { resumeOldFile } from './hold-back.ts';
import { fencingEpochOf, planAdoptionAfterRestore } from './kept.ts';
import { requestForLoaded } from './loaded-units.ts';
import { credentialCheckpointFields, needsNewCredentials } from './new-credentials.ts';
import { isAwaitingRunPermit, nextRunMark, systemdJobForOnceUnit } from './once.ts';
import {
  isBetweenStopAndStart,
  isOutdated,
  newCredentials,
  noJob,
  pendingRestart,
  request,
} from './run-request.ts';
import type { RunRequest } from './run-request.ts';
import { noOpTask } from './unit-task.ts';
import type { JobType, MachineFacts, UnitInput, UnitTask } from './unit-task.ts';

/** Decides the next step of one unit, or returns null if there is nothing to do. Pure. */
export function planUnitTask(input: UnitInput, facts: MachineFacts): UnitTask | null {
  if (facts.isOnHold === true) return null;
  if (input.adopted !== undefined)
    return facts.isLeaseValid ? planAdoptionAfterRestore(input, input.adopted) : null;
  if (input.kept !== undefined) return null;
  const task = withMark(nextStep(input, facts), input, facts);
  if (task?.job === 'stop' && input.checkpoint?.leavesUntil !== undefined)
    return { ...task, hasBegun: true };
  if (!facts.isLeaseValid && task?.job === 'restart' && isBetweenStopAndStart(input))
    return resumeOldFile(task, input);
  return facts.isLeaseValid || task?.isHealing === true ? task : null;
}

/** Adds the next mark of a `Once=yes` job to its task, creating a task if there is none. */
function withMark(task: UnitTask | null, input: UnitInput, facts: MachineFacts): UnitTask | null {
  const { unit, assignment } = input;
  if (assignment?.run === undefined) return task;
  const plain = noOpTask(unit, assignment, 'its run has changed');
  if (isAwaitingRunPermit(input, facts.bootId)) return { ...plain, awaitsLeader: true };
  const mark = nextRunMark(input, facts.bootId);
  // Without a task, the file on disk may still be another version, which must not get the permit.
  if (mark === undefined || (task === null && mark?.stage === 'permitted')) return task;
  return { ...(task ?? plain), mark };
}

function nextStep(input: UnitInput, facts: MachineFacts): UnitTask | null {
  const { assignment } = input;
  if (assignment === null) return planRemoval(input);
  if (assignment.role === 'released') return planReleasedUnit(input, assignment);
  if (assignment.isLeaving === true) return planLeaving(input, assignment, facts);
  const isPrepared =
    mustWithholdUnitFile(assignment) && input.checkpoint?.answers === assignment.modRevision;
  const needsWrite = input.fileHash !== assignment.hash && !isPrepared;
  const requested =
    assignment.desiredState === 'launched'
      ? requestForLaunched(input, assignment, facts)
      : requestAfterSplitRestart(input, assignment);
  if (requested === null) return null;
  const { job, reason, isHealing, keepsEpoch } = requested;
  const { unit, loaded } = input;
  const starts = startsUnit(job);
  const isBound = assignment.onPartition === 'stop';
  const mayStart = !facts.isStopping && (facts.isLeaseValid || !(isBound || assignment.needsLease));
  if (starts && !mayStart) return null;
  // A new file waits for a conflicting job. A user's `start` or `restart` does not.
  if (starts && needsWrite && facts.wouldEndJob?.(unit) === true) return null;

  const checkpoint = checkpointAfter(input, assignment, facts, job);
  if (!needsWrite && job === null && isSameCheckpoint(input.checkpoint, checkpoint)) return null;
  const hasNewFile = needsWrite || (input.checkpoint?.hash ?? assignment.hash) !== assignment.hash;
  return {
    unit,
    reason: needsWrite && job === null ? 'its unit file is missing or differs' : reason,
    write: needsWrite ? assignment.hash : null,
    reload: loaded !== null && hasNewFile,
    resetsFailed: starts ? !isHealing && loaded !== null : clearsFailure(input, assignment, job),
    job,
    ...(assignment.isPaused === true && isTriggerUnit(unit) ? { stopsAlone: true } : {}),
    ...(!hasNewFile && isBetweenStopAndStart(input) && { onlyResumes: true }),
    ...(starts && timerStartFields(input, assignment, job)),
    epoch: isBound && (needsWrite || !keepsEpoch) ? fencingEpochOf(assignment, facts) : null,
    remove: false,
    checkpoint,
    isHealing,
    revision: assignment.modRevision,
    ...(starts && needsWrite && facts.fenced.has(unit) ? { wasFenced: true } : {}),
  };
}

/** Completes the split restart of a loaded unit, which `requestForLoaded` would leave down. */
function requestAfterSplitRestart(input: UnitInput, assignment: Assignment): RunRequest | null {
  const { checkpoint } = input;
  const isSplit =
    checkpoint?.pending === 'restart' &&
    checkpoint.desiredState === 'loaded' &&
    checkpoint.incarnation === assignment.incarnation &&
    checkpoint.restarts === assignment.restarts;
  if (!isSplit || checkpoint.begins?.stops === undefined)
    return requestForLoaded(input, assignment);
  const progress = pendingRestart(input);
  if (progress === 'queued') return null;
  return progress === 'due' || isOutdated(input, checkpoint.begins.hash)
    ? request('restart', 'a restart was pending')
    : noJob;
}

function timerStartFields(
  { loaded }: UnitInput,
  { stamp, catchUp, needsLease }: Assignment,
  job: JobType | null,
): Pick<UnitTask, 'stamp' | 'catchUp' | 'needsLease'> {
  const startsAnew = job === 'restart' || !isRunningOrChanging(loaded);
  return {
    ...(stamp !== undefined && { stamp }),
    ...(startsAnew && catchUp && { catchUp }),
    ...(needsLease && { needsLease }),
  };
}

/** A stop that a user has requested clears a failure, except that of a job with `Once=yes`. */
function clearsFailure(
  { checkpoint, loaded }: UnitInput,
  { run, restarts }: Assignment,
  job: JobType | null,
): boolean {
  const isRequested = job === 'stop' && (checkpoint?.restarts ?? restarts) < restarts;
  return isRequested && loaded?.activeState === 'failed' && run === undefined;
}

function startsUnit(job: JobType | null): boolean {
  return job === 'start' || job === 'restart';
}

const resubmitted = request('restart', 'destroyed and submitted again');
const relaunched = request('start', 'launched again after a stop');
const adopted = request(null, 'adopted: it had been started');

/** Chooses the job for a launched unit. Returns null to wait for a restart that is queued. */
function requestForLaunched(
  input: UnitInput,
  assignment: Assignment,
  facts: MachineFacts,
): RunRequest | null {
  const { checkpoint, loaded } = input;
  if (assignment.run !== undefined) {
    const job = systemdJobForOnceUnit(input, assignment, facts);
    return job === null ? noJob : request(job, 'its run with Once=yes is due');
  }
  if (checkpoint === null) return request('start', 'launched here');
  // If a job is pending, musterd ended before it could save systemd's answer. The unit's state
  // shows whether systemd had accepted the job.
  const isRunning = isRunningOrChanging(loaded) && loaded?.activeState !== 'deactivating';
  const isStartDuringWait =
    isAutoRestartSubState(loaded?.subState ?? '') && isStartRequested(assignment, checkpoint);
  if (checkpoint.pending === 'start' && isRunning && !isStartDuringWait)
    return requestForAdopted(input, checkpoint, assignment);
  if (checkpoint.pending === 'restart') return requestAfterRestart(input, checkpoint, assignment);
  const isStopRequested = checkpoint.pending === 'stop' || checkpoint.desiredState === 'loaded';
  // The stop is still queued behind another unit. A start would merely cancel it, so restart.
  if (isStopRequested && isRunning && loaded?.job === 'stop') {
    return request('restart', 'launched again after a stop');
  }
  // A unit that still runs may never have got the stop. It is then compared with the assignment
  // below.
  const isStopped = !isRunning || loaded?.job != null;
  if (checkpoint.pending === 'stop' && isStopped) return relaunched;
  if (checkpoint.incarnation !== assignment.incarnation) return resubmitted;
  if (checkpoint.desiredState === 'loaded') {
    if (!isRunningOrChanging(loaded)) return request('start', 'desired state is launched');
    if (isOutdated(input, checkpoint.runsWith ?? checkpoint.hash)) {
      return request('restart', 'desired state is launched, with new content');
    }
    if (needsNewCredentials(assignment, checkpoint, loaded)) return newCredentials;
    // The unit was only loaded, but its timer, its socket or another unit has started it.
    return checkpoint.restarts < assignment.restarts
      ? request('restart', 'restart requested')
      : request('start', 'desired state is launched');
  }
  if (isOutdated(input, checkpoint.hash)) return request('restart', 'new content');
  if (checkpoint.restarts < assignment.restarts) return request('restart', 'restart requested');
  if (needsNewCredentials(assignment, checkpoint, loaded)) return newCredentials;
  if (isRunning && isHealthRestartDue(input) && input.invocationId === assignment.restartOf)
    return request('restart', 'it is unhealthy, or its files were replaced');
  if (checkpoint.pending === 'stop') return relaunched;
  if (isStartDuringWait) return { ...request('start', 'start requested'), keepsEpoch: true };
  if (isStartRequested(assignment, checkpoint) && !isRunning)
    return request('start', 'start requested while it was down');
  if (wasReassigned(checkpoint, assignment) && !isRunning)
    return request('start', 'launched here again');
  return requestForHealing(input, assignment, facts);
}

function requestAfterRestart(
  input: UnitInput,
  checkpoint: UnitCheckpoint,
  assignment: Assignment,
): RunRequest | null {
  const progress = pendingRestart(input);
  const isUnhealthy = isHealthRestartDue(input) && input.invocationId === assignment.restartOf;
  if (progress === 'due' || (progress === 'done' && isUnhealthy))
    return request('restart', 'a restart was pending');
  const next = requestForAdopted(input, checkpoint, assignment);
  return progress === 'queued' && next.job === null ? null : next;
}

/** Chooses the job after a pending start or restart has worked. The assignment may be newer. */
function requestForAdopted(
  input: UnitInput,
  { incarnation, begins }: UnitCheckpoint,
  assignment: Assignment,
): RunRequest {
  if (incarnation !== assignment.incarnation) return resubmitted;
  if (begins === undefined) return adopted;
  if (isOutdated(input, begins.hash)) return request('restart', 'new content');
  if (begins.restarts < assignment.restarts) return request('restart', 'restart requested');
  return needsNewCredentials(assignment, begins, input.loaded) ? newCredentials : adopted;
}

/** Returns whether the unit was taken away and assigned again while the agent could not see it. */
function wasReassigned({ stay }: UnitCheckpoint, { createRevision }: Assignment): boolean {
  return stay !== undefined && createRevision !== undefined && stay !== createRevision;
}

/**
 * A leaving unit is stopped, even if a timer or a person started it. Its files stay until the
 * leader removes the assignment.
 */
function planLeaving(
  input: UnitInput,
  assignment: Assignment,
  facts: MachineFacts,
): UnitTask | null {
  const { loaded } = input;
  // The unit is already stopping. The agent plans again when it has ended.
  if (loaded !== null && isUnitStopping(loaded)) return null;
  const isStarting = loaded?.job === 'start' || loaded?.job === 'restart';
  const job = isRunningOrChanging(loaded) || isStarting ? 'stop' : null;
  const checkpoint = checkpointAfter(input, assignment, facts, job);
  if (job === null && isSameCheckpoint(input.checkpoint, checkpoint)) return null;
  const reason = `it has to leave this machine: ${assignment.reason}`;
  return { ...noOpTask(input.unit, assignment, reason), job, checkpoint };
}

function checkpointAfter(
  input: UnitInput,
  assignment: Assignment,
  facts: MachineFacts,
  job: JobType | null,
): UnitCheckpoint {
  const { checkpoint, loaded } = input;
  const runsOn =
    assignment.desiredState === 'loaded' && job === null && isRunningOrChanging(loaded);
  const isRestarted = job === null && pendingRestart(input) === 'done';
  const startedWith = isRestarted ? checkpoint?.begins?.hash : checkpoint?.runsWith;
  const running = runsOn ? (startedWith ?? checkpoint?.hash) : undefined;
  const wasStartedBefore = checkpoint?.pending === 'start' || checkpoint?.wasStarted === true;
  const provided = isRestarted ? checkpoint?.begins : checkpoint;
  return {
    unit: input.unit,
    bootId: facts.bootId,
    answers: assignment.modRevision,
    incarnation: assignment.incarnation,
    hash: assignment.hash,
    desiredState: assignment.desiredState,
    restarts: assignment.restarts,
    pending: null,
    wasStarted: startsUnit(job) || isRestarted || wasStartedBefore,
    jobResult: job === null && !isRestarted ? (checkpoint?.jobResult ?? null) : null,
    ...(running === undefined || running === assignment.hash ? {} : { runsWith: running }),
    ...(assignment.starts === undefined ? {} : { starts: assignment.starts }),
    ...(assignment.createRevision === undefined ? {} : { stay: assignment.createRevision }),
    ...(assignment.restartOf === undefined ? {} : { restartOf: assignment.restartOf }),
    ...(assignment.run == null ? {} : { run: assignment.run.id }),
    ...credentialCheckpointFields(assignment.credentialRevision, provided?.providedRevision),
  };
}

/** Returns whether two checkpoints agree in all the fields that affect planning. */
function isSameCheckpoint(a: UnitCheckpoint | null, b: UnitCheckpoint): boolean {
  return (
    a?.answers === b.answers &&
    a.incarnation === b.incarnation &&
    a.stay === b.stay &&
    a.run === b.run &&
    a.hash === b.hash &&
    a.runsWith === b.runsWith &&
    a.desiredState === b.desiredState &&
    a.restarts === b.restarts &&
    (a.starts ?? 0) === (b.starts ?? 0) &&
    a.credentialRevision === b.credentialRevision &&
    a.restartOf === b.restartOf &&
    a.pending === b.pending &&
    a.wasStarted === b.wasStarted
  );
}

/**
 * Returns the checkpoint to save before a job is requested. After a crash, the next musterd sees
 * from it that the job may have been requested.
 * @param after - see `UnitCheckpoint.begins`
 */
export function checkpointBeforeJob(
  previous: UnitCheckpoint | null,
  task: UnitTask,
  after?: string,
): UnitCheckpoint | null {
  // A run that begins between the halves of a split restart still has the previous file.
  const next = task.restartsLater ? previous : task.checkpoint;
  if (task.job === null || next === null) return previous;
  const { hash, restarts, credentialRevision, providedRevision } = next;
  const credentials = credentialCheckpointFields(credentialRevision, providedRevision);
  const stops = (previous?.begins?.stops ?? 0) + (task.restartsLater ? 1 : 0);
  const begins = { hash, restarts, ...credentials, ...(stops > 0 && { stops }) };
  const pending = {
    pending: task.restartsLater ? ('restart' as const) : task.job,
    begins: after === undefined ? begins : { ...begins, after },
  };
  if (previous?.incarnation === next.incarnation) return { ...previous, ...pending };
  // With an empty hash, the next musterd reloads systemd after a crash.
  const untouched = { answers: 0, hash: '', desiredState: 'loaded', wasStarted: false } as const;
  return { ...next, ...untouched, ...pending };
}

/** A released unit may run on, but is never started. Only the checkpoint is updated. */
function planReleasedUnit(
  { unit, checkpoint }: UnitInput,
  assignment: Assignment,
): UnitTask | null {
  if (checkpoint === null || checkpoint.answers === assignment.modRevision) return null;
  return {
    ...noOpTask(unit, assignment, 'released: it runs on until its replacement is ready'),
    checkpoint: { ...checkpoint, answers: assignment.modRevision },
  };
}

/** Stops a unit that is not assigned to this machine, and then removes its files. */
function planRemoval({ unit, checkpoint, fileHash, loaded }: UnitInput): UnitTask | null {
  const base = noOpTask(unit, { modRevision: 0 }, 'not assigned here');
  if (isRunningOrChanging(loaded) || loaded?.job === 'start' || loaded?.job === 'restart') {
    // The unit is already stopping. The agent plans again when it has ended.
    if (loaded !== null && isUnitStopping(loaded)) return null;
    // If the unit is assigned again before it has ended, the pending stop makes the agent start it.
    const stopping = checkpoint === null ? null : { ...checkpoint, pending: 'stop' as const };
    return { ...base, job: 'stop', checkpoint: stopping };
  }
  if (loaded?.job != null) return null;
  if (fileHash === null && checkpoint === null) return null;
  return { ...base, remove: true };
}
