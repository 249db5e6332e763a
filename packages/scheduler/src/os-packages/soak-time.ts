import type { Soak } from './soak.ts';

const saveEveryMs = 60_000;
/** The leader decides at least every 30 s, so more time since the last save is a step or an outage. */
const maxUnsavedMs = 2 * saveEveryMs;

/**
 * Returns the soak with its progress if that has to be stored, and otherwise null. If the wall clock
 * does not fit the stored progress, the soak's times move so that it goes on from there. That covers
 * a clock that was set, a new leader with another time, and a time in which no leader has watched.
 * @param at - in ms since the epoch
 */
export function soakWithProgress(soak: Soak, at: number): Soak | null {
  const { since, elapsedMs, faults } = soak;
  if (elapsedMs === undefined)
    return { ...soak, since: Math.min(since, at), elapsedMs: Math.max(0, at - since) };
  const unsavedMs = at - since - elapsedMs;
  if (unsavedMs >= 0 && unsavedMs < maxUnsavedMs)
    return unsavedMs < saveEveryMs ? null : { ...soak, elapsedMs: at - since };
  // A record with a time before the epoch would not parse.
  const moved = (time: number): number => Math.max(0, time + unsavedMs);
  return {
    ...soak,
    since: moved(since),
    elapsedMs: Math.min(elapsedMs, at),
    ...(faults && { faults: faults.map((fault) => ({ ...fault, since: moved(fault.since) })) }),
  };
}
