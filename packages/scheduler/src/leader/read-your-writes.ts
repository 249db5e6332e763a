import { abortable } from '@muster/core';
import type { Clock, ClusterView, PlacementChange } from '@muster/core';

/** The timeout for the leader's snapshot to show one of its own writes. */
export const catchUpTimeoutMs = 2_000;
const seenEveryMs = 5;
/** Each attempt begins the read anew, so one must have the time for a large and busy cluster. */
const refreshTimeoutMs = 60_000;

/** The larger the cluster, the longer it pays to wait for the watch instead of reading it all. */
export function watchTimeoutMs(view: Pick<ClusterView, 'snapshot'>): number {
  return catchUpTimeoutMs + 1000 * Math.floor(view.snapshot().units.size / 1000);
}

/** Resolves when `isSeen` returns true, after the timeout, or when the signal aborts. */
export async function waitUntilVisible(
  clock: Pick<Clock, 'monotonic' | 'sleep'>,
  signal: AbortSignal,
  isSeen: () => boolean,
  timeoutMs = catchUpTimeoutMs,
): Promise<void> {
  const end = clock.monotonic() + timeoutMs;
  while (!signal.aborted && !isSeen() && clock.monotonic() < end) {
    await clock.sleep(seenEveryMs, signal);
  }
}

/**
 * Delays planning until the snapshot contains the leader's own writes. With an older snapshot the
 * leader would allocate the same memory twice.
 */
export class ReadYourWrites {
  readonly #view: Pick<ClusterView, 'snapshot' | 'refresh'>;
  readonly #clock: Clock;
  /**
   * The last committed change, until the snapshot shows it. Null if nothing is pending, and
   * `unknown` if the response to a write was lost.
   */
  #unseen: PlacementChange | 'unknown' | null = null;

  constructor(view: Pick<ClusterView, 'snapshot' | 'refresh'>, clock: Clock) {
    this.#view = view;
    this.#clock = clock;
  }

  /** Has to be called before a commit, so that its result counts as unknown if it throws. */
  begin(): void {
    this.#unseen = 'unknown';
  }

  /** Has to be called after writing. @param written - in the order in which they were committed */
  end(written: readonly PlacementChange[]): void {
    // A change with no placement before or after only removes assignments, so it is not awaited.
    const isVisible = (c: PlacementChange): boolean =>
      c.placement !== null || c.placementRevision !== 0;
    this.#unseen = written.findLast(isVisible) ?? null;
  }

  /**
   * Resolves when the snapshot contains all writes, or when the signal aborts. If necessary, the
   * store is read again.
   * @throws {StoreUnavailableError} if it could not be read; the next call waits again
   * @throws the signal's reason if it aborts during that read
   */
  async catchUp(signal: AbortSignal): Promise<void> {
    const timeoutMs = this.#isMissing() ? watchTimeoutMs(this.#view) : 0;
    await waitUntilVisible(this.#clock, signal, () => !this.#isMissing(), timeoutMs);
    if (signal.aborted) return;
    if (this.#unseen === 'unknown' || this.#isMissing())
      await abortable(this.#view.refresh(refreshTimeoutMs), signal);
    this.#unseen = null;
  }

  /** Whether the snapshot still lacks the last committed change. */
  #isMissing(): boolean {
    if (this.#unseen === null || this.#unseen === 'unknown') return false;
    const { unit, placementRevision } = this.#unseen;
    const { placements } = this.#view.snapshot();
    return (placements.get(unit)?.modRevision ?? 0) === placementRevision;
  }
}
