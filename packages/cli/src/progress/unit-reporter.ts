import type { UnitResultBody, WaitLine, WaitTarget } from '@muster/protocol';

export type ChangeVerb = 'load' | 'start' | 'stop' | 'unload' | 'restart' | 'destroy';

/** Reports the progress of each unit that a verb changes. */
export interface UnitReporter {
  /** The cluster has stored the unit file. `isOnly` means that nothing else was requested. */
  stored(unit: UnitResultBody, options: { readonly isOnly: boolean }): void;
  /** The change is requested, and the program does not wait for it. */
  triggered(unit: { readonly name: string; readonly isGlobal: boolean }, verb: ChangeVerb): void;
  done(line: Extract<WaitLine, { type: 'done' }>, until: WaitTarget): void;
  failed(line: Extract<WaitLine, { type: 'failed' }>, until: WaitTarget): void;
  /** The timeout has expired, and these units have not reached the state. */
  timedOut(
    pending: readonly { readonly unit: string; readonly why: string }[],
    until: WaitTarget,
  ): void;
  /** The cluster has no unit of this name. */
  missing(name: string): void;
  /** The unit is inactive, so the verb cannot be applied to it. */
  inactive(name: string, verb: ChangeVerb): void;
  /** The request for this unit is not possible; the message explains why. */
  refused(name: string, message: string): void;
  /** All units have succeeded. */
  finished(units: readonly string[], verb: ChangeVerb): void;
}
