import type { ClusterView } from '@muster/core/interfaces/cluster-view';
import type { PlacementChange } from '@muster/core/interfaces/leadership';
import type { Revision } from '@muster/core/model/unit';
import type { Clock } from '@muster/core/runtime/clock';
import { abortable } from '@muster/core/runtime/signals';
import type { TermContext } from './scheduler-options.ts';

/** The timeout for the leader's snapshot to show one of its own writes. */
export const ownWriteVisibleTimeoutMs = 2_000;
const seenEveryMs = 5;
/** Each attempt begins the read anew, so one must have the time for a large and busy cluster. */
const refreshTimeoutMs = 60_000;

/** The larger the cluster, the longer it pays to wait for the watch instead of reading it all. */
function watchTimeoutMs(view: Pick<ClusterView, 'snapshot'>): number {
  return ownWriteVisibleTimeoutMs + 1000 * Math.floor(view.snapshot().units.size / 1000);
}

interface ViewContext extends Pick<TermContext, 'clock' | 'signal'> {
  readonly view: Pick<ClusterView, 'snapshot' | 'refresh'>;
}

/**
 * Reads the whole cluster again.
 * @throws {StoreUnavailableError} if it could not be read
 * @throws the signal's reason if it aborts
 */
export function rereadCluster({ view, signal }: ViewContext): Promise<void> {
  return abortable(view.refresh(refreshTimeoutMs), signal);
}

/**
 * Waits until `isSeen` finds a write in the snapshot, or the write that it has conflicted with. If
 * the watch does not bring it, the cluster is read again. It resolves early if the signal aborts.
 * @throws as `rereadCluster`
 */
export async function waitUntilVisible(context: ViewContext, isSeen: () => boolean): Promise<void> {
  const { view, clock, signal } = context;
  if (isSeen()) return;
  const end = clock.monotonic() + watchTimeoutMs(view);
  while (!signal.aborted && !isSeen()) {
    if (clock.monotonic() >= end) return rereadCluster(context);
    await clock.sleep(seenEveryMs, signal);
  }
}

/** Waits until the snapshot contains a revision that etcd has. @throws as `rereadCluster` */
export async function waitForRevision(context: TermContext, revision: Revision): Promise<void> {
  const { view, signal } = context;
  await abortable(view.atLeast(revision, watchTimeoutMs(view)), signal).catch((error: unknown) =>
    signal.aborted ? Promise.reject(error) : rereadCluster(context),
  );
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
    const context = { view: this.#view, clock: this.#clock, signal };
    await waitUntilVisible(context, () => !this.#isMissing());
    if (signal.aborted) return;
    if (this.#unseen === 'unknown') await rereadCluster(context);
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
