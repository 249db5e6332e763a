import type { Assignment } from '@muster/core/model/assignment';
import { needsNewCredentials } from './new-credentials.ts';
import { isRunningOrChanging } from './predicates.ts';
import { newCredentials, noJob, pendingRestart, request } from './run-request.ts';
import type { RunRequest } from './run-request.ts';
import type { UnitInput } from './unit-task.ts';

/** Chooses the job for a loaded unit. Returns null to wait for a restart that is queued. */
export function requestForLoaded(input: UnitInput, assignment: Assignment): RunRequest | null {
  const { checkpoint, loaded } = input;
  if (checkpoint === null) return request(null, 'loaded here');
  const wasLaunched = checkpoint.desiredState === 'launched' || checkpoint.pending !== null;
  const isSame = checkpoint.incarnation === assignment.incarnation;
  const isStopRequested = isSame && checkpoint.restarts < assignment.restarts;
  if (!isRunningOrChanging(loaded) && loaded?.job == null) {
    // A person or a timer may have started it since systemd was last asked.
    return isStopRequested ? request('stop', 'stop requested') : noJob;
  }
  const isRestartPending = checkpoint.desiredState === 'loaded' && checkpoint.pending === 'restart';
  const hasOldCredentials =
    assignment.run === undefined && needsNewCredentials(assignment, checkpoint, loaded);
  if (wasLaunched && !(isRestartPending && hasOldCredentials))
    return request('stop', 'desired state is loaded');
  // Whatever is running belongs to the destroyed unit, even if a timer or a person started it.
  if (!isSame) return request('stop', 'destroyed and submitted again');
  if (isStopRequested) return request('stop', 'stop requested');
  if (!hasOldCredentials) return noJob;
  const progress = pendingRestart(input);
  if (progress === 'due' || needsNewCredentials(assignment, checkpoint.begins ?? {}, loaded))
    return newCredentials;
  return progress === 'queued' ? null : noJob;
}
