import { CommandFailedError } from '@muster/core/runtime/command-errors';
import type { ProgramName } from './program-name.ts';

export { CommandFailedError, UsageError } from '@muster/core/runtime/command-errors';

/** There was nothing to do, which is not a failure. The program ends with status 0. */
export class NothingToDoError extends Error {
  override readonly name = 'NothingToDoError';
}

/**
 * Exits with a specific status, for example that of the unit that `status` has shown. An empty
 * message means that everything has been printed already.
 */
export class ExitStatusError extends Error {
  override readonly name = 'UnitStatusError';
  readonly status: number;

  constructor(status: number, message = '', options?: ErrorOptions) {
    super(message, options);
    this.status = status;
  }
}

/**
 * Creates the error for a failed command that has already printed the reasons.
 * @param summary - the last line that musterctl prints; fleetctl prints none
 */
export function alreadyReportedError(
  programName: ProgramName,
  summary: string,
  options?: ErrorOptions,
): Error {
  return programName === 'fleetctl'
    ? new ExitStatusError(exitStatus.failed, '', options)
    : new CommandFailedError(summary, options);
}

/** The user pressed Ctrl-C while the program waited. It ends with status 130, as in a shell. */
export class InterruptedError extends Error {
  override readonly name = 'InterruptedError';
}

export const exitStatus = {
  ok: 0,
  failed: 1,
  usage: 2,
  unreachable: 3,
  /** With --exit-code: there are changes to make, or something is wrong. */
  needsAttention: 4,
  interrupted: 130,
} as const;
