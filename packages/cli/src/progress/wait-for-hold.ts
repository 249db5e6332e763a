import type { ApiClient } from '@muster/client';
import type { RestoreBody } from '@muster/protocol';
import { followToEnd } from './follow.ts';
import type { WaitContext } from './follow.ts';

export function isOnHold({ restore }: RestoreBody): boolean {
  return restore !== null && restore.hold !== 'over';
}

/**
 * Waits until the hold after a restore is over.
 * @throws {OperationError} on a timeout
 * @throws {InterruptedError}
 */
export function waitForEndOfHold(client: ApiClient, waiting: WaitContext): Promise<RestoreBody> {
  return followToEnd({
    ...waiting,
    ask: (known, signal) => client.restoreAfter(known, signal),
    isOver: (answer) => !isOnHold(answer),
    timedOut: () => `the hold is not over after ${waiting.timeout} s; "musterctl status" says why`,
    goesOn: 'the hold ends when the restore is accepted',
  });
}
