import type { Clock } from '@muster/core';

/** The timeout for the leader's snapshot to show one of its own writes. */
export const catchUpMs = 2_000;
const seenEveryMs = 5;

/** Resolves when `isSeen` returns true, after `catchUpMs`, or when the signal aborts. */
export async function untilSeen(
  clock: Pick<Clock, 'monotonic' | 'sleep'>,
  signal: AbortSignal,
  isSeen: () => boolean,
): Promise<void> {
  const end = clock.monotonic() + catchUpMs;
  while (!signal.aborted && !isSeen() && clock.monotonic() < end) {
    await clock.sleep(seenEveryMs, signal);
  }
}
