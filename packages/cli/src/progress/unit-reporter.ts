import type { UnitResultBody, WaitLine, WaitTarget } from '@muster/protocol';

export type ChangeVerb = 'load' | 'start' | 'stop' | 'unload' | 'restart' | 'destroy';

/** Reports the progress of each unit that a verb changes. */
export interface UnitReporter {
  /** Reports that the unit file was stored. `isOnly` means that nothing else was requested. */
  stored(unit: UnitResultBody, options: { readonly isOnly: boolean }): void;
  /** Reports a change that was requested, but that the program does not wait for. */
  triggered(unit: { readonly name: string; readonly isGlobal: boolean }, verb: ChangeVerb): void;
  done(line: Extract<WaitLine, { type: 'done' }>, until: WaitTarget): void;
  failed(line: Extract<WaitLine, { type: 'failed' }>, until: WaitTarget): void;
  /** Reports the units that have not reached the requested state before the timeout. */
  timedOut(
    pending: readonly { readonly unit: string; readonly why: string }[],
    until: WaitTarget,
  ): void;
  /** Reports that the cluster has no unit of this name. */
  missing(name: string): void;
  /** Reports that the verb cannot be applied, because the unit is inactive. */
  inactive(name: string, verb: ChangeVerb): void;
  /** Reports that the request for this unit was rejected, and why. */
  refused(name: string, message: string): void;
  /** Reports that all units have succeeded. */
  finished(units: readonly string[], verb: ChangeVerb): void;
}
