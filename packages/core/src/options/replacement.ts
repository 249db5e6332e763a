import { formatTimeSpan } from '../text/time-span.ts';
import { spanReader } from './health-check.ts';

/** How the copies of a unit are stopped, and what becomes of one that fails with a new file. */
export interface Replacement {
  /** `DrainSec=`: the longest wait for clients before a stop. null: a stop does not wait. */
  readonly drainMs: number | null;
  /** `CanarySec=`: how long the first instance of a change has to be up. Never below `MinReadySec=`. */
  readonly canaryMs: number;
  /**
   * Whether an instance that has run with this file may get its last good file again:
   * - `at-once`: it is rolled back when it fails.
   * - `elsewhere`: it keeps the file on its machine, but a failover or a move gives it the good one.
   * - `never`: the new version may have converted its data, or it is a job that would run again.
   */
  readonly goesBack: 'at-once' | 'elsewhere' | 'never';
  /** The file says `Rollback=no`, so that its failure does not bring a credential back either. */
  readonly refusesRollback?: true;
  /** The first of `Check` and these options in the file. Older versions ignore all of them. */
  readonly newerOption?: string;
}

export const replacementOptions = ['DrainSec', 'Rollback', 'CanarySec'] as const;

interface Traits {
  readonly hasCheck: boolean;
  /** It has `Route=` or `Proxy=`, so that a stop waits even without a check. */
  readonly isRouted: boolean;
  /** It has `Sticky=yes` or `OnPartition=stop`. */
  readonly ownsData: boolean;
  /** It is a service that is no oneshot. */
  readonly isService: boolean;
  readonly isOneshot: boolean;
  readonly endsWhenDone: boolean;
  /** It has a name in `.muster`, or it is a template whose instances may have one. */
  readonly mayHaveName: boolean;
  readonly minReadyMs: number;
}

/** @param valueOf - returns the last value of an option, or null without the option */
export function readReplacement(
  valueOf: (option: string) => string | null,
  traits: Traits,
): { replacement: Replacement; problems: string[]; warnings: string[] } {
  const problems: string[] = [];
  const span = spanReader(valueOf, problems);
  const rollback = valueOf('Rollback');
  const isYes = /^(?:1|yes|y|true|t|on)$/i.test(rollback ?? '');
  const isNo = /^(?:0|no|n|false|f|off)$/i.test(rollback ?? '');
  if (rollback !== null && !isYes && !isNo)
    problems.push(`Rollback=${rollback} is neither yes nor no`);
  if (isYes && !traits.isService)
    problems.push(`Rollback=${rollback} is only for a service that stays up: remove it`);
  const [drainMs, canaryMs] = [span('DrainSec'), span('CanarySec')];
  const newerOption =
    traits.hasCheck && valueOf('Check') !== null
      ? 'Check'
      : replacementOptions.find((option) => valueOf(option) !== null);
  const replacement = {
    drainMs: drainMs ?? (traits.hasCheck || traits.isRouted ? 30_000 : null),
    canaryMs: Math.max(canaryMs ?? 0, traits.minReadyMs),
    goesBack: wayBack(isYes === isNo ? null : isYes, traits),
    ...(isNo && { refusesRollback: true as const }),
    ...(newerOption === undefined ? {} : { newerOption }),
  };
  const warnings: string[] = [];
  if (drainMs !== null && drainMs > 0 && !traits.mayHaveName && !traits.isRouted)
    warnings.push('DrainSec= has no effect: the unit has no name in .muster that it could leave');
  if (canaryMs !== null && canaryMs < traits.minReadyMs) {
    const least = formatTimeSpan(traits.minReadyMs);
    warnings.push(`CanarySec= has no effect: it is shorter than MinReadySec=, which is ${least}`);
  } else if (canaryMs !== null && traits.endsWhenDone)
    warnings.push('CanarySec= has no effect on a oneshot, which is done when it has ended');
  return { replacement, problems, warnings };
}

function wayBack(rollback: boolean | null, traits: Traits): Replacement['goesBack'] {
  if (traits.isOneshot || rollback === false) return 'never';
  if (rollback === true && traits.isService) return 'at-once';
  if (traits.ownsData) return 'never';
  return traits.hasCheck ? 'at-once' : 'elsewhere';
}
