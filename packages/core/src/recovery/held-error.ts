import { MusterError } from '../runtime/errors.ts';

/** A change of units was refused during the hold after a restore. Nothing was written. */
export class RestoreHeldError extends MusterError {
  readonly code = 'restore-held';

  constructor() {
    super(
      'the cluster was restored, and no unit changes until that is accepted: run "musterctl accept"',
    );
  }
}
