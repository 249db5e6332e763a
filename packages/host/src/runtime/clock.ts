import { openSync, readSync } from 'node:fs';
import type { Clock } from '@muster/core/runtime/clock';
import { realTimer } from '@muster/core/runtime/timeout';

/** Creates the real clock. It keeps one file open until the process ends. */
export function createClock(): Clock {
  const monotonic = suspendAwareClock({
    bootMs: uptimeReader(),
    monotonicMs: () => performance.now(),
    wallMs: Date.now,
  });
  const untilPollMs = (intervalMs: number): number => alignedPauseMs(intervalMs, performance.now());
  return { now: () => Date.now(), monotonic, sleep: realTimer.sleep, untilPollMs };
}

/**
 * Returns the pause until the next multiple of an interval of 1 to 10 whole seconds, and any other
 * interval as it is. Waking the process costs more CPU time than most polls do.
 * @param nowMs - counts from the start of the process, so that machines do not poll in step
 */
export function alignedPauseMs(intervalMs: number, nowMs: number): number {
  if (intervalMs % 1000 !== 0 || intervalMs < 1000 || intervalMs > 10_000) return intervalMs;
  // The extra 5 ms a second let a poll see that a whole interval has passed since the last one.
  const periodMs = (intervalMs / 1000) * 1005;
  // A timer may fire a little early, which must not cause a second poll.
  const earlyMs = 2;
  return periodMs + earlyMs - ((nowMs + earlyMs) % periodMs);
}

/**
 * Returns a monotonic clock in ms that also counts the time in suspend. Node offers only
 * CLOCK_MONOTONIC, which stands still during suspend, so an expired lease would seem valid after a
 * resume. /proc/uptime is CLOCK_BOOTTIME, but in steps of 10 ms. This clock adds the difference
 * between the two to the finer one. The first call after a resume must already be correct. A resume
 * also advances the wall clock, so /proc/uptime is read again whenever the wall clock has moved by
 * 10 ms.
 */
export function suspendAwareClock(sources: {
  readonly bootMs: () => number;
  readonly monotonicMs: () => number;
  readonly wallMs: () => number;
}): () => number {
  // This is twice the resolution of /proc/uptime, so smaller differences are rounding errors.
  const toleranceMs = 20;
  let suspendedMs = sources.bootMs() - sources.monotonicMs();
  let readAt = -Infinity;
  return () => {
    const wallMs = sources.wallMs();
    if (Math.abs(wallMs - readAt) < toleranceMs / 2) return sources.monotonicMs() + suspendedMs;
    readAt = wallMs;
    // The order matters: a pause between the two reads must not look like time in suspend.
    const bootMs = sources.bootMs();
    const monotonicMs = sources.monotonicMs();
    const aheadMs = bootMs - monotonicMs;
    if (aheadMs > suspendedMs + toleranceMs) suspendedMs = aheadMs;
    return monotonicMs + suspendedMs;
  };
}

function uptimeReader(): () => number {
  const descriptor = openSync('/proc/uptime', 'r');
  const buffer = Buffer.alloc(64);
  return () => {
    const length = readSync(descriptor, buffer, 0, buffer.length, 0);
    const seconds = Number.parseFloat(buffer.toString('latin1', 0, length));
    if (!Number.isFinite(seconds)) throw new Error('/proc/uptime does not begin with a number');
    return seconds * 1000;
  };
}
