import type { UnitCheckpoint } from '@muster/core';
import { credentialRevisions } from './new-credentials.ts';
import type { UnitTask } from './unit-task.ts';

/**
 * Returns the checkpoint to save before a job is requested. After a crash, the next musterd sees
 * from it that the job may have been requested.
 * @param after - see `UnitCheckpoint.begins`
 */
export function checkpointBefore(
  previous: UnitCheckpoint | null,
  task: UnitTask,
  after?: string,
): UnitCheckpoint | null {
  if (task.job === null || task.checkpoint === null) return previous;
  const { hash, restarts, credentialRevision, providedRevision } = task.checkpoint;
  const begins = { hash, restarts, ...credentialRevisions(credentialRevision, providedRevision) };
  const pending = {
    pending: task.job,
    begins: after === undefined ? begins : { ...begins, after },
  };
  if (previous !== null && previous.incarnation === task.checkpoint.incarnation)
    return { ...previous, ...pending };
  // With an empty hash, the next musterd reloads systemd after a crash.
  const untouched = { answers: 0, hash: '', desiredState: 'loaded', wasStarted: false } as const;
  // On Node 20, Object.assign is much faster than a spread that adds fields.
  return Object.assign({}, task.checkpoint, untouched, pending);
}
