import { parseTimeSpan } from '../text/time-span.ts';
import { lastOption, optionValues, parseSystemdBoolean } from '../unit-file/parser.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import { fleetSection } from './option-values.ts';
import { oneShotTimerOptions } from './service-type.ts';

/** How late a run may be made up for if the timer has no `Persistent=`. */
const catchUpLimitMs = 15 * 60_000;

/** The handling of partitions and missed runs that a timer's file allows. */
export interface TimerDefaults {
  /** Whether the timer stops without a lease, provided that it can fail over. */
  readonly mayNeedLease: boolean;
  /** `limitMs` is as in `TimerCatchUp`. Null if no run is made up for or reported. */
  readonly catchUp: { readonly limitMs?: number } | null;
}

export function readTimerDefaults(file: UnitFile): TimerDefaults {
  const has = (option: string): boolean => optionValues(file, 'Timer', option).length > 0;
  const firesAfterStart = oneShotTimerOptions.some(has);
  // After a stop, `OnUnitActiveSec=` alone never fires again, and `OnBootSec=` fires at once. That
  // run is too early, which only a job with a short interval takes in each outage of etcd.
  const isFrequent = ['OnUnitActiveSec', 'OnUnitInactiveSec']
    .flatMap((option) => optionValues(file, 'Timer', option))
    .some((span) => (parseTimeSpan(span) ?? Infinity) <= catchUpLimitMs);
  const survivesStop = firesAfterStart ? isFrequent : has('OnCalendar');
  return {
    mayNeedLease: survivesStop && lastOption(file, fleetSection, 'OnPartition') === null,
    // A stamp would keep systemd from firing for `OnBootSec=`, which makes up for a run anyway.
    catchUp: has('OnCalendar') && !firesAfterStart ? readCatchUp(file) : null,
  };
}

function readCatchUp(file: UnitFile): TimerDefaults['catchUp'] {
  const isPersistent = parseSystemdBoolean(lastOption(file, 'Timer', 'Persistent'));
  if (isPersistent === true) return {};
  if (isPersistent === false) return { limitMs: 0 };
  // A run is not late before its random delay has passed.
  const delayMs = parseTimeSpan(lastOption(file, 'Timer', 'RandomizedDelaySec') ?? '0') ?? 0;
  return { limitMs: catchUpLimitMs + (Number.isFinite(delayMs) ? Math.ceil(delayMs) : 0) };
}
