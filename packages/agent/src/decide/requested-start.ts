import type { Assignment, UnitCheckpoint } from '@muster/core';
import type { UnitInput } from './unit-task.ts';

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
