import { CommandFailedError } from '@muster/core/runtime/command-errors';

/** A build has ended for a reason that says nothing about its sources, so it can be repeated at once. */
export class BuildInterruptedError extends CommandFailedError {}
