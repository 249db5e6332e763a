import type { ApiClient } from '@muster/client/client';
import type { RestoreStatusBody } from '@muster/protocol/bodies';
import { pollOperationOrThrow } from './poll-operation.ts';
import type { WaitContext } from './poll-operation.ts';

export const restoreHoldNotice =
  'The cluster was restored, so this takes effect with "musterctl accept".';

export function isRestoreOnHold({ restore }: RestoreStatusBody): boolean {
  return restore !== null && restore.hold !== 'over';
}

/**
 * Waits until the hold after a restore is over.
 * @throws {CommandFailedError} on a timeout
 * @throws {InterruptedError}
 */
export function waitForEndOfRestoreHold(
  client: ApiClient,
  waiting: WaitContext,
): Promise<RestoreStatusBody> {
  return pollOperationOrThrow({
    ...waiting,
    ask: (known, signal) => client.restoreAfter(known, signal),
    isOver: (answer) => !isRestoreOnHold(answer),
    timedOut: () =>
      `scheduling is still paused after ${waiting.timeout} s; "musterctl status" says why`,
    goesOn: 'the pause ends when the restore is accepted',
  });
}
