import type { Assignment } from '@muster/core';
import { isUnitStopping, isUp } from './is-up.ts';
import type { UnitInput, UnitTask } from './unit-task.ts';

/** Returns a task that does nothing, as a base to which callers add a checkpoint or a job. */
export function emptyTask(
  unit: string,
  { modRevision }: Pick<Assignment, 'modRevision'>,
  reason: string,
): UnitTask {
  return {
    unit,
    reason,
    write: null,
    reload: false,
    resetsFailed: false,
    job: null,
    epoch: null,
    remove: false,
    checkpoint: null,
    isHealing: false,
    revision: modRevision,
  };
}

/** A released unit may run on, but is never started. Only the checkpoint is updated. */
export function planReleasedUnit(
  { unit, checkpoint }: UnitInput,
  assignment: Assignment,
): UnitTask | null {
  if (checkpoint === null || checkpoint.answers === assignment.modRevision) return null;
  return {
    ...emptyTask(unit, assignment, 'released: it runs on until its replacement is ready'),
    checkpoint: { ...checkpoint, answers: assignment.modRevision },
  };
}

/** Stops a unit that is not assigned to this machine, and then removes its files. */
export function planRemoval({ unit, checkpoint, fileHash, loaded }: UnitInput): UnitTask | null {
  const base = emptyTask(unit, { modRevision: 0 }, 'not assigned here');
  if (isUp(loaded) || loaded?.job === 'start' || loaded?.job === 'restart') {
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
