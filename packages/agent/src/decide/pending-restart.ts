import { waitsForRestart } from '@muster/core';
import { isUp } from './is-up.ts';
import type { UnitInput } from './unit-task.ts';

/**
 * Tells what has become of a restart whose answer the agent has not saved.
 *
 * A run counts as its result if it has begun after the checkpoint, whoever has started it: the unit
 * file and the credentials were in place by then. In any doubt the restart is `due` again.
 * `queued`: systemd has a job that will begin such a run.
 */
export function pendingRestart(input: UnitInput): 'due' | 'queued' | 'done' {
  const { checkpoint, loaded, invocationId } = input;
  const before = checkpoint?.pending === 'restart' ? checkpoint.begins?.after : undefined;
  if (before === undefined || loaded === null) return 'due';
  // When the old run has ended, systemd turns the restart into a start.
  if (loaded.job === 'restart' || (loaded.job === 'start' && !isUp(loaded))) return 'queued';
  const isEnding = loaded.job === 'stop' || loaded.activeState === 'deactivating';
  const runs = isUp(loaded) && !isEnding && !waitsForRestart(loaded.subState);
  return runs && invocationId != null && invocationId !== before ? 'done' : 'due';
}
