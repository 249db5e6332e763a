import type { ClusterView } from '@muster/core/interfaces/cluster-view';
import type { Identity } from '@muster/core/model/access';
import type { Leader } from '@muster/core/model/cluster';
import { isUpgraded, storeFormat } from '@muster/core/model/releases';
import { warnOnce } from '@muster/core/runtime/log';
import type { ClockAndLog } from '@muster/core/runtime/log';
import { ReconcileLoop } from '@muster/core/runtime/reconcile-loop';
import { upgradeObstacles, upgradeWaitsFor } from '@muster/core/status/upgrade';
import type { UpgradeFinishedBody } from '@muster/protocol/bodies';
import type { ControlContext, WriteContext } from '../common/context.ts';
import { RequestError } from '../common/errors.ts';
import { retryWithSnapshot, viewCatchUpTimeoutMs } from '../common/retry.ts';
import { turnOnDefaultRollbacks } from '../updates/write-packages.ts';

interface UpgradeContext extends ClockAndLog, Pick<ControlContext, 'units' | 'access'> {
  /** Saves a backup that is not rotated out, if automatic backups are on. */
  readonly saveLastBackup?: ((signal: AbortSignal) => Promise<void>) | undefined;
}

/** Raises the format of the store as soon as nothing holds that up, while this musterd leads. */
export function finishUpgradeWhenComplete(
  { units, access, saveLastBackup, clock, log }: UpgradeContext,
  view: Pick<ClusterView, 'snapshot'>,
  signal: AbortSignal,
): Promise<void> {
  const leaderIfComplete = async (): Promise<Leader | null> => {
    if (isUpgraded(view.snapshot())) return null;
    const identities = await access?.registry.holders();
    const snapshot = view.snapshot();
    return upgradeObstacles(snapshot, identities).length === 0 ? snapshot.leader : null;
  };

  const pass = async (): Promise<void> => {
    if ((await leaderIfComplete()) === null) return;
    await saveLastBackup?.(signal);

    // A machine may have joined or gone back while the backup was saved.
    const leader = await leaderIfComplete();
    if (leader === null || signal.aborted) return;
    if (!(await turnOnDefaultRollbacks(units, view.snapshot()))) return;
    const { type } = await units.upgrade.raiseFormat(leader);
    if (type === 'written') log.info({ format: storeFormat }, 'the upgrade is finished');
  };

  const onFailure = warnOnce(log, 'cannot finish the upgrade, will try again');
  return new ReconcileLoop({ clock, pass, resyncMs: 5000, maxBackoffMs: 60_000, onFailure }).run(
    signal,
  );
}

/**
 * Raises the format of a cluster that was made by hand, on the operator's word that it has no
 * other machines. The word is not stored, because it would not hold for machines that come later.
 * @throws {RequestError} `not-now` if anything else holds the upgrade up
 */
export async function confirmUpgrade(
  writer: WriteContext,
  identities: readonly Identity[] | undefined,
): Promise<UpgradeFinishedBody> {
  const { units } = writer;
  const view = await units.cluster();
  await view.refresh(viewCatchUpTimeoutMs);

  return retryWithSnapshot(writer, 'the leader keeps changing, try again', async (snapshot) => {
    if (isUpgraded(snapshot)) return { format: snapshot.format };

    const others = upgradeWaitsFor(snapshot, identities)
      .filter(({ code }) => code !== 'confirmation')
      .map(({ text, remedy }) => `the upgrade waits for ${text}. ${remedy}`);
    if (others.length > 0) throw new RequestError('not-now', others.join('\n'));
    // Without a leader, a musterd of the previous release might just be winning the election.
    if (snapshot.leader === null)
      throw new RequestError('not-now', 'the cluster has no leader: see "musterctl status"');

    if (!(await turnOnDefaultRollbacks(units, snapshot))) return null;
    const written = await units.upgrade.raiseFormat(snapshot.leader);
    if (written.type !== 'written') return null;
    await view.atLeast(written.revision, viewCatchUpTimeoutMs);
    return { format: storeFormat };
  });
}
