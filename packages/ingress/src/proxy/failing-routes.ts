import type { TrafficCounts } from '@muster/core/model/traffic';

const minDurationMs = 120_000;
const minErrors = 10;
/** A streak outlasts the pauses of an uptime monitor that asks every five minutes. */
const forgetMs = 6 * 60_000;

/** A period in which most requests of a route have failed. Times are boot-clock ms. */
export interface ErrorStreak {
  readonly firstAt: number;
  readonly lastAt: number;
  readonly errors: number;
}

/**
 * Continues, begins or ends a route's streak.
 * @param newErrors - the 5xx responses since the last call, which `lastMinute` includes
 */
export function nextErrorStreak(
  streak: ErrorStreak | null,
  { newErrors, lastMinute }: { newErrors: number; lastMinute: Omit<TrafficCounts, 'totalMs'> },
  now: number,
): ErrorStreak | null {
  // The lower share at the end keeps a route near one half from raising alert after alert.
  const share = isRouteFailing(streak) ? 0.25 : 0.5;
  if (lastMinute.requests > 0 && lastMinute.errors <= share * lastMinute.requests) return null;
  if (newErrors === 0) return streak !== null && now - streak.lastAt < forgetMs ? streak : null;
  return {
    firstAt: streak?.firstAt ?? now,
    lastAt: now,
    errors: (streak?.errors ?? 0) + newErrors,
  };
}

export function isRouteFailing(streak: ErrorStreak | null): boolean {
  if (streak === null) return false;
  return streak.errors >= minErrors && streak.lastAt - streak.firstAt >= minDurationMs;
}
