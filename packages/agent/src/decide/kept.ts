import type { AgentSnapshot } from '@muster/core/interfaces/agent-registry';
import type { UnitCheckpoint } from '@muster/core/interfaces/local-state';
import { isHolder } from '@muster/core/model/assignment';
import type { Assignment } from '@muster/core/model/assignment';
import type { JobRunMark } from '@muster/core/model/job-run';
import { isRunningOrChanging } from './predicates.ts';
import { credentialCheckpointFields } from './new-credentials.ts';
import { noOpTask } from './unit-task.ts';
import type { MachineFacts, UnitInput, UnitTask } from './unit-task.ts';

/*
 * The rules for units that this machine had before it accepted a store restored from a backup.
 * Their checkpoints may refer to assignments that this store never had. The agent either keeps such
 * a unit, which means leaving it alone, or adopts it by rewriting its checkpoint to fit the store.
 */

/** Returns whether the checkpoint was written before this machine accepted the restored store. */
export function isPreRestoreCheckpoint(
  checkpoint: UnitCheckpoint,
  snapshot: AgentSnapshot,
): boolean {
  return snapshot.keepsUnits === true && checkpoint.acceptedAt !== snapshot.acceptedAt;
}

/** Returns the file and state last requested of systemd, counting a job that is still pending. */
export function lastRequestedState(
  checkpoint: UnitCheckpoint,
): Pick<Assignment, 'hash' | 'desiredState'> {
  const { pending, begins, hash } = checkpoint;
  if (pending !== 'start' && pending !== 'restart') return checkpoint;
  const desiredState = pending === 'start' ? 'launched' : checkpoint.desiredState;
  return { hash: begins?.hash ?? hash, desiredState };
}

/**
 * For a unit from before a restore, sets `kept` or `adopted` in its input.
 * @param excerptOf - returns `Kept.excerpt` for the hash of a unit file
 */
export function markKeptOrAdopted(
  input: UnitInput,
  snapshot: AgentSnapshot,
  excerptOf: (hash: string) => string | undefined,
): UnitInput {
  const { unit, checkpoint } = input;
  if (checkpoint === null || !isPreRestoreCheckpoint(checkpoint, snapshot)) return input;
  const { acceptedAt = 0, released, isOnHold } = snapshot;
  const isReleased = released?.has(unit) === true && isOnHold !== true;
  const next = { adopted: adopted(input.assignment, checkpoint, snapshot) };
  if (!wouldBeEnded(input, checkpoint)) return { ...input, ...next };
  const { hash, desiredState } = lastRequestedState(checkpoint);
  const excerpt = excerptOf(hash);
  const kept = { desiredState, orderedAt: checkpoint.answers, acceptedAt };
  // A released unit is reported as kept until it is adopted: the leader then deletes the release.
  return {
    ...input,
    kept: excerpt === undefined ? kept : { ...kept, excerpt },
    ...(isReleased ? next : {}),
  };
}

/** Predicts from the checkpoint alone, without systemd, whether a restore will keep the unit. */
export function wouldKeepAfterRestore(
  checkpoint: UnitCheckpoint,
  assignment: Assignment | null,
): boolean {
  return wouldBeEnded({ assignment, loaded: null }, checkpoint);
}

/** Whether the assignment would stop or restart the unit, or replace or remove its file. */
function wouldBeEnded(
  { assignment, loaded, mark }: Pick<UnitInput, 'assignment' | 'loaded' | 'mark'>,
  checkpoint: UnitCheckpoint,
): boolean {
  // A unit that was already being removed before the restore may finish stopping.
  if (assignment === null) return checkpoint.pending !== 'stop';
  const { hash, desiredState } = lastRequestedState(checkpoint);
  if (!isHolder(assignment) || assignment.hash !== hash) return true;
  if (assignment.desiredState === 'loaded') return desiredState === 'launched';
  if (checkpoint.runsWith !== undefined && isRunningOrChanging(loaded)) return true;
  // The result of a `Once=yes` job can be carried over to a new run only after the job has ended.
  const hasOtherRun =
    assignment.run !== undefined && mark != null && mark.run !== assignment.run?.id;
  return hasOtherRun && (mark.stage === 'begun' || assignment.run === null);
}

/**
 * Returns the checkpoint rewritten for the restored store. A restore changes counters and revisions
 * without anyone requesting a restart, so they are copied from the assignment. Only an increase
 * after the end of the hold is carried out.
 */
function adopted(
  assignment: Assignment | null,
  checkpoint: UnitCheckpoint,
  { acceptedAt = 0, holdEndedAt = 0 }: AgentSnapshot,
): UnitCheckpoint {
  if (assignment === null) return { ...checkpoint, acceptedAt, answers: 0 };
  const { incarnation, modRevision, createRevision } = assignment;
  const isNew =
    modRevision > Math.max(acceptedAt, holdEndedAt) && incarnation === checkpoint.incarnation;
  const done = (own = 0, wanted = 0): number => (isNew ? Math.min(own, wanted) : wanted);
  const restarts = done(checkpoint.restarts, assignment.restarts);
  const starts = done(checkpoint.starts, assignment.starts);
  const credential = done(checkpoint.credentialRevision, assignment.credentialRevision);
  const isCarriedOut =
    isHolder(assignment) &&
    checkpoint.hash === assignment.hash &&
    checkpoint.desiredState === assignment.desiredState &&
    restarts === assignment.restarts &&
    starts === (assignment.starts ?? 0) &&
    credential === (assignment.credentialRevision ?? 0);
  const { credentialRevision: _, stay: __, begins, ...rest } = checkpoint;
  const counted = { restarts, ...credentialCheckpointFields(credential) };
  return {
    ...rest,
    ...counted,
    acceptedAt,
    answers: isCarriedOut ? modRevision : 0,
    incarnation,
    starts,
    ...(begins === undefined ? {} : { begins: { ...begins, ...counted } }),
    ...(createRevision === undefined ? {} : { stay: createRevision }),
  };
}

/** Returns the task that saves a unit's rewritten checkpoint after a restore. It has no job. */
export function planAdoptionAfterRestore(input: UnitInput, checkpoint: UnitCheckpoint): UnitTask {
  const { unit, assignment } = input;
  const reason = 'it follows the restored etcd from now on';
  const task = { ...noOpTask(unit, assignment ?? { modRevision: 0 }, reason), checkpoint };
  const mark = handedOn(input);
  if (mark !== null) return { ...task, mark, checkpoint: { ...checkpoint, run: mark.run } };
  if (assignment?.onPartition !== 'stop') return task;
  // Set the epoch now, because a timer or a socket may start the unit without the agent.
  return { ...task, epoch: fencingEpochOf(assignment, checkpoint), setsEpoch: true };
}

/** Returns the mark that gives the open run the result of a job that ran here after the backup. */
function handedOn(input: UnitInput): JobRunMark | null {
  const { assignment, checkpoint, mark, equivalentHashes = [] } = input;
  const run = assignment?.run;
  if (run?.outcome !== 'open' || run.rerun !== 0 || mark == null) return null;
  const hasEnded = ['succeeded', 'skipped', 'failed'].includes(mark.stage);
  const isOwn =
    mark.run === checkpoint?.run &&
    [assignment?.hash, ...equivalentHashes].includes(checkpoint.hash);
  return hasEnded && isOwn ? { run: run.id, stage: mark.stage } : null;
}

/** Returns `MUSTER_EPOCH` for an assignment. It never falls, even if a restore lowers revisions. */
export function fencingEpochOf(
  { modRevision }: Assignment,
  { acceptedAt = 0 }: Pick<MachineFacts, 'acceptedAt'>,
): number {
  return Math.max(modRevision, acceptedAt);
}
