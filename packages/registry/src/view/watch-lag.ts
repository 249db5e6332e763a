import type { Revision } from '@muster/core/model/unit';
import { get, isInRange } from '../store/store.ts';
import type { Get, KeyRange, RangePage, StoredKey } from '../store/store.ts';

/** The store has reported a revision that the watch has not reached yet. */
export interface WatchLag {
  readonly revision: Revision;
  /** The monotonic time in ms at which the lag was noticed. */
  readonly since: number;
}

interface WatchProgress {
  /** The revision in a response of the store. */
  readonly revision: Revision;
  /** The revision up to which the watch has delivered everything. */
  readonly completeTo: Revision;
  /** The current monotonic time in ms. */
  readonly now: number;
}

/** A watch that lags for this long may be dead, or nothing in its ranges has changed. */
const silentMs = 5_000;
/** Limits the lag even if other ranges deliver events, because one range may have lost some. */
const maxLagMs = 15_000;
/** An etcd that answers within this time is not busy. */
const promptMs = 50;
/** Pause per ms of etcd's delay. The maximum is reached well before lease renewals time out. */
const pausePerLateMs = 200;
/** With more than 100 writes a second, the pause grows faster than time passes. */
const pausePerWriteMs = 10;
const maxPauseMs = 25_000;

/** Returns the watch's lag after another response of the store, or null if it does not lag. */
export function updateWatchLag(
  before: WatchLag | null,
  { revision, completeTo, now }: WatchProgress,
): WatchLag | null {
  if (before !== null && completeTo < before.revision) return before;
  return revision > completeTo ? { revision, since: now } : null;
}

/**
 * Whether the watch has lagged for so long that the store has to be checked for missed changes.
 * @param deliveredAt - monotonic time in ms of the last event in any range
 */
export function isWatchStalled(lag: WatchLag | null, now: number, deliveredAt: number): boolean {
  if (lag === null) return false;
  return now - Math.max(lag.since, deliveredAt) >= silentMs || now - lag.since >= maxLagMs;
}

/**
 * Returns how long a check for lag waits after a response of this duration. Each machine makes these
 * checks while anything is written, so in a large cluster they must back off when etcd gets slow.
 */
export function lagCheckPauseMs(tookMs: number): number {
  return Math.min(maxPauseMs, pausePerLateMs * Math.max(0, tookMs - promptMs));
}

/** Whether the check of a lagging watch has to wait, because etcd is slow or has many writes. */
export function isCheckPostponed(
  lag: WatchLag | null,
  { revision, tookMs, now }: Pick<WatchProgress, 'revision' | 'now'> & { readonly tookMs: number },
): boolean {
  if (lag === null) return false;
  const forWritesMs = Math.min(maxPauseMs, pausePerWriteMs * (revision - lag.revision));
  return now - lag.since < Math.max(forWritesMs, lagCheckPauseMs(tookMs));
}

export function newestKeyGetOp(range: KeyRange): Get {
  return get(range, { limit: 1, newestFirst: true });
}

/**
 * Whether the cached entries match the range in etcd. Every write changes the number of its keys or
 * its newest revision.
 * @param page - the response to `newestKeyGetOp`
 */
export function matchesCachedRange(
  page: RangePage,
  range: KeyRange,
  entries: ReadonlyMap<string, Pick<StoredKey, 'modRevision'>>,
): boolean {
  let count = 0;
  let newest = 0;
  for (const [key, { modRevision }] of entries) {
    if (!isInRange(range, key)) continue;
    count += 1;
    newest = Math.max(newest, modRevision);
  }
  return count === page.count && newest === (page.keys[0]?.modRevision ?? 0);
}
