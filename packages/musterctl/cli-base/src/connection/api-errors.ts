import { ApiError } from '@muster/client/api-error';
import { UnreachableError } from '@muster/client/endpoint';
import { exitStatus, ExitStatusError } from '../args/errors.ts';
import type { CommandContext } from './context.ts';

/**
 * Fails if musterd responded from its cache because etcd is unreachable. A command calls this last,
 * after it has printed the stale data.
 * @throws {ExitStatusError} with the time of etcd's last response
 */
export function assertFreshResponse({ programName, connect }: CommandContext): void {
  const since = connect().takeSilence();
  if (since === null) return;
  const status = programName === 'fleetctl' ? exitStatus.failed : exitStatus.unreachable;
  const time = new Date(since).toISOString();
  throw new ExitStatusError(status, `etcd does not answer: this is what was known at ${time}`);
}

/** Checks for an error that means musterd, etcd or a machine is unreachable. A retry may work. */
export function isUnavailableError(error: unknown): error is ApiError | UnreachableError {
  if (error instanceof UnreachableError) return true;
  return error instanceof ApiError && (error.status === 502 || error.status === 503);
}
