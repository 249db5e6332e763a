import { isAutoRestartSubState } from '@muster/core/model/unit-state';
import { isRunningOrChanging } from './predicates.ts';
import type { JobType, UnitInput } from './unit-task.ts';

/** The job that a unit needs next, and why. */
export interface RunRequest {
  readonly job: JobType | null;
  readonly reason: string;
  readonly isHealing: boolean;
  /** Leaves `MUSTER_EPOCH` unchanged, because systemd may restart the unit before the job runs. */
  readonly keepsEpoch?: true;
}

/** A request that follows from the assignment, not from healing. */
export function request(job: JobType | null, reason: string): RunRequest {
  return { job, reason, isHealing: false };
}
export const newCredentials = request('restart', 'new secrets');
export const noJob = request(null, 'assignment recorded');

/** Returns whether a unit that was started with this file needs a restart for the assigned one. */
export function isOutdated(
  { assignment, equivalentHashes = [] }: UnitInput,
  hash: string,
): boolean {
  return hash !== assignment?.hash && !equivalentHashes.includes(hash);
}

/**
 * Returns the progress of a restart whose outcome the agent has not saved. It is `queued` if
 * systemd has a job that will start a new run. If it is unclear whether the restart has happened,
 * the result is `due`, so that the agent requests it again.
 *
 * It is `done` if a run has begun after the checkpoint, whoever started it: the unit file and the
 * credentials were in place by then.
 */
export function pendingRestart(input: UnitInput): 'due' | 'queued' | 'done' {
  const { checkpoint, loaded, invocationId } = input;
  const before = checkpoint?.pending === 'restart' ? checkpoint.begins?.after : undefined;
  if (before === undefined || loaded === null) return 'due';
  // When the old run has ended, systemd turns the restart into a start.
  if (loaded.job === 'restart' || (loaded.job === 'start' && !isRunningOrChanging(loaded)))
    return 'queued';
  const isEnding = loaded.job === 'stop' || loaded.activeState === 'deactivating';
  const runs = isRunningOrChanging(loaded) && !isEnding && !isAutoRestartSubState(loaded.subState);
  return runs && invocationId != null && invocationId !== before ? 'done' : 'due';
}

/** Returns whether the stop of a split restart has ended, and nothing has started the unit since. */
export function isBetweenStopAndStart({ checkpoint, loaded }: UnitInput): boolean {
  if (checkpoint?.pending !== 'restart' || checkpoint.begins?.stops === undefined) return false;
  return !isRunningOrChanging(loaded) && loaded?.job == null;
}
