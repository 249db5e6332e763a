import { MusterError } from '@muster/core';

/** A required property of this machine is missing, such as its machine-id. */
export class FactsError extends MusterError {
  readonly code = 'facts';
}
