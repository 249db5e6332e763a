import type { Assignment, UnitCheckpoint } from '@muster/core';

/** Returns whether a user has asked to start the unit again, and the agent has not answered yet. */
export function isStartRequested(
  assignment: Assignment | null,
  checkpoint: UnitCheckpoint | null,
): boolean {
  if (assignment === null || checkpoint?.restarts !== assignment.restarts) return false;
  return (checkpoint.starts ?? 0) < (assignment.starts ?? 0);
}
