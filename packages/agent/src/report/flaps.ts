/**
 * Restarts of one unit that nobody requested. A unit with at least 5 of them within 10 minutes is
 * flapping. Times are boot-clock ms.
 */
export interface RestartHistory {
  /** The last value read from systemd's restart counter, or null if it was never read. */
  readonly counted: number | null;
  readonly readAt: number;
  /** The restarts of the last 10 minutes. */
  readonly recent: readonly { readonly at: number; readonly restarts: number }[];
}

const windowMs = 10 * 60_000;
const minFlappingRestarts = 5;
/** How often systemd's counter is read for a unit that is flapping already. */
const readCounterEveryMs = 10_000;

export const emptyRestartHistory: RestartHistory = { counted: null, readAt: -Infinity, recent: [] };

/** Records a reading of systemd's restart counter, which each requested start resets to 0. */
export function recordRestartCounter(
  flaps: RestartHistory,
  counted: number,
  now: number,
): RestartHistory {
  const before = flaps.counted ?? Math.max(0, counted - 1);
  const restarts = counted >= before ? counted - before : counted;
  return { ...recordRestarts(flaps, restarts, now), counted, readAt: now };
}

/** Adds restarts to the history. The agent calls it for its own, which systemd does not count. */
export function recordRestarts(
  flaps: RestartHistory,
  restarts: number,
  now: number,
): RestartHistory {
  const recent = flaps.recent.filter(({ at }) => now - at < windowMs);
  return { ...flaps, recent: restarts === 0 ? recent : [...recent, { at: now, restarts }] };
}

/** Returns the number of restarts in the last 10 minutes, or null if the unit is not flapping. */
export function flappingRestartCount(
  flaps: RestartHistory | undefined,
  now: number,
): number | null {
  let sum = 0;
  for (const { at, restarts } of flaps?.recent ?? []) if (now - at < windowMs) sum += restarts;
  return sum >= minFlappingRestarts ? sum : null;
}

/** Returns whether systemd's counter has to be read now. */
export function shouldReadRestartCounter(flaps: RestartHistory | undefined, now: number): boolean {
  if (flaps === undefined || flappingRestartCount(flaps, now) === null) return true;
  return now - flaps.readAt >= readCounterEveryMs;
}
