import type { UnitCheckpoint } from '@muster/core/interfaces/local-state';
import type { LoadedUnit } from '@muster/core/interfaces/systemd';
import type { Assignment } from '@muster/core/model/assignment';
import type { UnitInput } from './unit-task.ts';

/** Returns whether the unit runs, starts or stops. */
export function isRunningOrChanging(loaded: Pick<LoadedUnit, 'activeState'> | null): boolean {
  if (loaded === null) return false;
  return loaded.activeState !== 'inactive' && loaded.activeState !== 'failed';
}

/**
 * Returns whether the unit is stopping and will stay down. During a restart the unit is
 * `deactivating` as well, but systemd starts it again. To stop it, the agent has to request a stop,
 * which replaces the restart.
 */
export function isUnitStopping({ activeState, job }: LoadedUnit): boolean {
  return job === 'stop' || (activeState === 'deactivating' && job === null);
}

/** Returns whether a user has asked to start the unit again, and the agent has not yet done so. */
export function isStartRequested(
  assignment: Assignment | null,
  checkpoint: UnitCheckpoint | null,
): boolean {
  if (assignment === null || checkpoint?.restarts !== assignment.restarts) return false;
  return (checkpoint.starts ?? 0) < (assignment.starts ?? 0);
}

/** Returns whether an ordered restart for a failed check or lost files is still to be done. */
export function isHealthRestartDue({ assignment, checkpoint }: UnitInput): boolean {
  return assignment?.restartOf !== undefined && assignment.restartOf !== checkpoint?.restartOf;
}
