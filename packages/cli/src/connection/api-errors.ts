import { ApiError, UnreachableError } from '@muster/client';
import { exitStatus, OperationError, UnitStatusError } from '../args/errors.ts';
import type { Context } from './context.ts';

/**
 * Fails if musterd answered from its cache because etcd is silent. A command calls this at its end,
 * after it has printed what musterd knows.
 * @throws {UnitStatusError} with the time of the last answer from etcd
 */
export function assertCurrent({ programName, connect }: Context): void {
  const since = connect().takeSilence();
  if (since === null) return;
  const status = programName === 'fleetctl' ? exitStatus.failed : exitStatus.unreachable;
  const time = new Date(since).toISOString();
  throw new UnitStatusError(status, `etcd does not answer: this is what was known at ${time}`);
}

/** Rethrows an error, and turns "no such path" into the advice to upgrade musterd. */
export function explainOldVersion(error: unknown): never {
  const isOld = error instanceof ApiError && error.code === 'no-such-path';
  if (!isOld) throw error;
  throw new OperationError('the musterd that answers here is too old for this: upgrade it first');
}

/** Tells whether musterd, etcd or the machine did not answer. A later request may succeed. */
export function isUnavailable(error: unknown): error is ApiError | UnreachableError {
  if (error instanceof UnreachableError) return true;
  return error instanceof ApiError && (error.status === 502 || error.status === 503);
}
