import type { ApiClient } from '@muster/client';
import type { RestoreBody } from '@muster/protocol';
import type { Terminal } from '../output/terminal.ts';
import { followToEnd } from './follow.ts';

interface Waiting {
  /** Responses older than this etcd revision are ignored. */
  readonly revision: number;
  readonly terminal: Terminal;
  /** The value of --timeout, in seconds. */
  readonly timeout: number | undefined;
}

export function isOnHold({ restore }: RestoreBody): boolean {
  return restore !== null && restore.hold !== 'over';
}

/**
 * Waits until the hold after a restore is over.
 * @throws {OperationError} if it takes longer than the limit @throws {InterruptedError}
 */
export function waitForEndOfHold(client: ApiClient, waiting: Waiting): Promise<RestoreBody> {
  return followToEnd({
    ...waiting,
    ask: (known, signal) => client.restoreAfter(known, signal),
    isOver: (answer) => !isOnHold(answer),
    timedOut: () => `the hold is not over after ${waiting.timeout} s; "musterctl status" says why`,
    goesOn: 'the hold ends when the restore is accepted',
  });
}
