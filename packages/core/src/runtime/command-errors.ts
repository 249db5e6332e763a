/** The command line is wrong. The program ends with status 2. */
export class UsageError extends Error {
  override readonly name = 'UsageError';
}

/** A request failed, or failed for some of the units. The program ends with status 1. */
export class CommandFailedError extends Error {
  override readonly name = 'CommandFailedError';
}
