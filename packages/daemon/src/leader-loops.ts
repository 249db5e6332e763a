import { destroyAbandonedBuilders } from '@muster/control/builds/abandoned-builders';
import { finishUpgradeWhenComplete } from '@muster/control/cluster/finish-upgrade';
import { remoteDataMachines } from '@muster/control/data/machines';
import { runDataOperations } from '@muster/control/data/run-operations';
import { storeMergedAssets } from '@muster/control/files/merge-assets';
import type { AssetMerge } from '@muster/control/files/merge-assets';
import { finishPreviewRemovals } from '@muster/control/previews/remove-preview';
import { undoFailedRevisions } from '@muster/control/projects/atomic-undo';
import { createCertificateController } from '@muster/ingress/create-ingress';
import { leadEncryption } from '@muster/network/encryption/encryption-leader';
import type { SchedulerOptions } from '@muster/scheduler/leader/scheduler-options';
import type { ApiComponents } from './create-api.ts';
import type { DaemonApi } from './daemon-api.ts';
import type { DaemonContext } from './daemon-context.ts';

interface LeaderLoops {
  /** Is called when this musterd wins or loses the election. */
  readonly setLeading: (isLeading: boolean) => void;
  /** Runs for one term, from the moment at which the leader has a current view of the cluster. */
  readonly run: NonNullable<SchedulerOptions['whileLeading']>;
}

export type LeaderServices = Pick<ApiComponents, 'member' | 'alerts'> & { readonly api: DaemonApi };

/**
 * Names every loop that only the leader runs. The scheduler starts them beside its own two, which
 * place the units and collect unused records.
 *
 * The loops that operate etcd itself start differently from the others. They run on every server
 * all the time, and are only told whether it leads, because the leader has to repair etcd also when
 * it cannot read the whole cluster from it.
 * @param placesAll - whether the scheduler's last pass has found a machine for every unit
 */
export function createLeaderLoops(
  context: DaemonContext,
  { member, alerts, api, placesAll }: LeaderServices & { readonly placesAll: () => boolean },
  stopSignal: AbortSignal,
): LeaderLoops {
  const certificates = createCertificateController(context, stopSignal);
  const { control } = api;
  const saveLastBackup = member?.saveBackupBeforeUpgrade;

  return {
    // These change etcd's members, give the turns for its maintenance, send the notices of a
    // restore, and copy the cluster's backups to the backup storage.
    setLeading: (isLeading) => member?.setLeading(isLeading),

    run: async (access, signal) => {
      const { view } = access;
      const { clock, running } = context;
      using _term = clock.whileLeading(running.machine.id, () => view.snapshot().machines);
      const mergeAssets = (merges: readonly AssetMerge[]) =>
        storeMergedAssets({ ...control, signal }, merges, undefined);

      await Promise.all([
        certificates.run(access, signal),
        leadEncryption(context, view, signal),
        alerts.whileLeading({ ...access, placesAll }, signal),
        undoFailedRevisions({ ...control, mergeAssets }, view, signal),
        destroyAbandonedBuilders(control, view, signal),
        finishPreviewRemovals(control, view, signal),
        finishUpgradeWhenComplete({ ...control, saveLastBackup }, view, signal),
        runDataOperations({ ...control, machines: remoteDataMachines(control) }, view, signal),
      ]);
    },
  };
}
