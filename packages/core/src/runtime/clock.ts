/** Tells the time. Tests replace it, so that they do not have to wait. */
export interface Clock {
  /** The wall clock, in ms since the epoch. It can jump, so do not use it for timeouts. */
  now(): number;
  /**
   * The boot clock (`CLOCK_BOOTTIME`), in ms, for timeouts and leases. It includes time spent
   * suspended, and nobody can set it.
   */
  monotonic(): number;
  /** Resolves after `ms`, or at once when the signal aborts. Never rejects. */
  sleep(ms: number, signal: AbortSignal): Promise<void>;
  /** Returns the pause until the next poll with this interval, so that polls can share a wake-up. */
  untilPollMs?(intervalMs: number): number;
  /** Only musterd's own clock has this. Call it through `isClockTrusted`. */
  isTrusted?(): boolean;
}

/**
 * Whether the wall clock may decide that something is old enough to be deleted or replaced. Ask after
 * reading the time, or a step could come in between. A refusal of what has expired does not ask.
 */
export function isClockTrusted(clock: Pick<Clock, 'now' | 'isTrusted'>): boolean {
  return clock.isTrusted?.() ?? true;
}

/** Returns the wall clock if it is trusted, and otherwise the epoch, at which nothing is old yet. */
export function nowForExpiry(clock: Pick<Clock, 'now' | 'isTrusted'>): number {
  const now = clock.now();
  return isClockTrusted(clock) ? now : 0;
}

/** Removes a listener that an `on…` method has registered. */
export type Unsubscribe = () => void;
