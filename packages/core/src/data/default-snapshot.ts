import type { ClusterSnapshot } from '../interfaces/cluster-view.ts';
import type { NewerSnapshot, SnapshotRef } from '../model/timer.ts';
import { mergeTimerHistory } from '../unit-facts/timer-history.ts';
import { backupUnitsOf } from './backup-names.ts';

/** What the cluster knows about the snapshot that `data restore` takes without `--snapshot`. */
type DefaultSnapshot =
  | (SnapshotRef & {
      readonly kind: 'known';
      /** The latest of the snapshots that a restore passes over. */
      readonly newer: NewerSnapshot | null;
      /** A later backup has not reported its end. If it has left a snapshot, that may be the default. */
      readonly mayHaveNewer: boolean;
    })
  /** No snapshot qualifies, so a restore needs `--snapshot`. */
  | { readonly kind: 'none'; readonly newer: NewerSnapshot | null }
  /**
   * No machine has listed the repository since the last good backup, or since the cluster was
   * restored. The default may be older than `lastSuccess`, which is when that backup began.
   */
  | { readonly kind: 'unknown'; readonly lastSuccess: number | null };

/**
 * Answers from the cluster's records, and so also while the machine with the data is down.
 * @param unit - the unit with `Backup=`
 * @param now - in ms since the epoch
 */
export function defaultSnapshotOf(
  snapshot: ClusterSnapshot,
  unit: string,
  now: number,
): DefaultSnapshot {
  const history = mergeTimerHistory(snapshot, backupUnitsOf(unit).timer, now);
  const { snapshots, lastSuccess = null, run } = history ?? {};
  const outdatedBefore = Math.max(lastSuccess ?? 0, snapshot.restore?.at ?? 0);
  if (snapshots === undefined || snapshots.listedAt < outdatedBefore)
    return { kind: 'unknown', lastSuccess };

  const { chosen, newer = null, listedAt } = snapshots;
  if (chosen === undefined) return { kind: 'none', newer };
  const mayHaveNewer =
    run !== undefined && run.at > listedAt && ['running', 'unknown'].includes(run.result);
  return { kind: 'known', ...chosen, newer, mayHaveNewer };
}
