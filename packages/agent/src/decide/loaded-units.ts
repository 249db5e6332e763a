import type { UnitCheckpoint } from '@muster/core/interfaces/local-state';
import type { Assignment } from '@muster/core/model/assignment';
import { needsNewCredentials } from './new-credentials.ts';
import { isRunningOrChanging, isUnitStopping } from './predicates.ts';
import { newCredentials, noJob, pendingRestart, request, isOutdated } from './run-request.ts';
import type { RunRequest } from './run-request.ts';
import type { UnitInput } from './unit-task.ts';

/** Chooses the job for a loaded unit. Returns null to wait for a restart that is queued. */
export function requestForLoaded(input: UnitInput, assignment: Assignment): RunRequest | null {
  const { checkpoint, loaded } = input;
  if (checkpoint === null) return request(null, 'loaded here');
  const wasLaunched = checkpoint.desiredState === 'launched' || checkpoint.pending !== null;
  const isSame = checkpoint.incarnation === assignment.incarnation;
  const isStopRequested = isSame && checkpoint.restarts < assignment.restarts;
  const isUpdated = assignment.wasUp === true && checkpoint.desiredState === 'loaded';
  if (isUpdated && isSame && !isStopRequested) {
    const update = requestForUpdate(input, checkpoint);
    if (update !== undefined) return update;
  }
  if (!isRunningOrChanging(loaded) && loaded?.job == null) {
    // A person or a timer may have started it since systemd was last asked.
    return isStopRequested ? request('stop', 'stop requested') : noJob;
  }
  const isRestartPending = checkpoint.desiredState === 'loaded' && checkpoint.pending === 'restart';
  const hasOldCredentials =
    assignment.run === undefined && needsNewCredentials(assignment, checkpoint, loaded);
  if (wasLaunched && !(isRestartPending && hasOldCredentials))
    return request('stop', 'desired state is loaded');
  // A running process belongs to the destroyed unit, even if a timer or a person started it.
  if (!isSame) return request('stop', 'destroyed and submitted again');
  if (isStopRequested) return request('stop', 'stop requested');
  if (!hasOldCredentials) return noJob;
  const progress = pendingRestart(input);
  if (progress === 'due' || needsNewCredentials(assignment, checkpoint.begins ?? {}, loaded))
    return newCredentials;
  return progress === 'queued' ? null : noJob;
}

const newContent = request('restart', 'new content');

/**
 * Chooses the job for a daemon that has its turn in a rolling update, or returns undefined if its
 * file asks for none. One that has failed is started too, which is how a rollback brings it back.
 */
function requestForUpdate(
  input: UnitInput,
  { hash, pending, begins }: UnitCheckpoint,
): RunRequest | null | undefined {
  const { loaded } = input;
  if (pending === 'restart' && begins !== undefined && begins.hash !== hash) {
    const progress = pendingRestart(input);
    if (progress === 'due' || isOutdated(input, begins.hash)) return newContent;
    return progress === 'queued' ? null : noJob;
  }
  if (pending === 'stop' || loaded === null || !isOutdated(input, hash)) return undefined;
  return loaded.activeState === 'inactive' || isUnitStopping(loaded) ? undefined : newContent;
}
