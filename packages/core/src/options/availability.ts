import { formatTimeSpan, parseTimeSpan } from '../text/time-span.ts';

/** How long a unit may be down, and when it counts as up, while muster moves or restarts units. */
export interface AvailabilityPolicy {
  readonly maxUnavailable: MaxUnavailable;
  /** `MinReadySec=`: a new copy has to be up for this long before the old one may end. */
  readonly minReadyMs: number;
  /** Like `minReadyMs`, but without the extra default time for clients to re-resolve a name. */
  readonly warmUpMs: number;
}

/** `MaxUnavailable=`: how many units of a group may be down at once. */
interface MaxUnavailable {
  readonly amount: number;
  readonly isPercent: boolean;
  /** The file does not set the option, so a reboot may take down all units that cannot move. */
  readonly isDefault?: true;
}

export const availabilityOptionNames = ['MaxUnavailable', 'MinReadySec'] as const;

export const defaultAvailability: AvailabilityPolicy = {
  maxUnavailable: { amount: 1, isPercent: false, isDefault: true },
  // Most broken units fail right after their start, so a short wait is enough.
  minReadyMs: 2_000,
  warmUpMs: 2_000,
};

/** The time that clients need to notice a new address. Go programs reread hosts every 5 s. */
const namedReadyMs = 6_000;

/** The limit of `MinReadySec=`. Moves wait this long, so a larger value is probably a mistake. */
const maxReadyMs = 3_600_000;

/** Parses `MaxUnavailable=` and `MinReadySec=`. `valueOf` returns an option's last value. */
export function readAvailability(
  valueOf: (option: string) => string | null,
  hasNetworkName = false,
): {
  readonly availability: AvailabilityPolicy;
  readonly problems: readonly string[];
} {
  const problems: string[] = [];
  let { maxUnavailable } = defaultAvailability;
  let minReadyMs = hasNetworkName ? namedReadyMs : defaultAvailability.minReadyMs;
  const most = valueOf('MaxUnavailable');
  const [, amount, percent] = /^(\d{1,6})(%?)$/.exec(most ?? '') ?? [];
  const isPercent = percent === '%';
  if (amount !== undefined && !(isPercent && Number(amount) > 100)) {
    maxUnavailable = { amount: Number(amount), isPercent };
  } else if (most !== null) {
    problems.push(`MaxUnavailable=${most} is neither a number of units nor a percentage`);
  }
  const ready = valueOf('MinReadySec');
  const ms = ready === null ? null : parseTimeSpan(ready);
  if (ms !== null && ms <= maxReadyMs) minReadyMs = ms;
  else if (ready !== null) {
    const fault =
      ms === null
        ? 'is not a time span, such as 5s or 1min'
        : `is too long; the most is ${formatTimeSpan(maxReadyMs)}`;
    problems.push(`MinReadySec=${ready} ${fault}`);
  }
  const warmUpMs = ready === null ? defaultAvailability.warmUpMs : minReadyMs;
  return { availability: { maxUnavailable, minReadyMs, warmUpMs }, problems };
}

/**
 * Warns if a unit with `MaxUnavailable=0` has to stop before another copy starts. Only a request
 * that names the unit can then change or move it.
 */
export function availabilityWarnings(
  { maxUnavailable }: AvailabilityPolicy,
  hasToStopFirst: boolean,
): readonly string[] {
  if (maxUnavailable.amount > 0 || !hasToStopFirst) return [];
  return [
    'MaxUnavailable=0 keeps drains and rolling changes from ever touching this unit, because it has to be stopped before another copy can start',
  ];
}

/** Returns how many of `units` may be down at once. A nonzero percentage allows at least one. */
export function maxUnavailableCount({ amount, isPercent }: MaxUnavailable, units: number): number {
  if (!isPercent || amount === 0) return amount;
  return Math.max(1, Math.floor((units * amount) / 100));
}
