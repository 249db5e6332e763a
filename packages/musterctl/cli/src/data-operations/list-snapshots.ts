import { backupUnitsOf } from '@muster/core/data/backup-names';
import type { DataOperationState } from '@muster/core/model/data-operation';
import { fallbackOnErrorCodes } from '@muster/core/runtime/errors';
import { clientHelperFile } from '@muster/data/operations/helper-units';
import { parseSnapshots } from '@muster/data/operations/snapshots';
import type { DataSnapshot } from '@muster/data/operations/snapshots';
import { initialState } from '@muster/data/operations/state';
import type { ExecTargetBody } from '@muster/protocol/bodies';
import type { CommandContext } from '@muster/cli-base/connection/context';
import type { DataBackup } from '@muster/cli-base/output/backup-lines';
import { runInterruptibly } from '@muster/cli-base/progress/until-interrupted';
import { fetchBackupSecretName } from './backup-secret.ts';
import {
  clientCluster,
  clientSteps,
  helperLoadSeconds,
  readClientOperation,
} from './client-cluster.ts';

/** The repository of a backup, or with `source` that of another unit. */
export interface RepositoryAccess extends Pick<DataOperationState, 'source'> {
  readonly backup: Pick<DataBackup, 'unit' | 'project'>;
  /** Only this machine is asked. */
  readonly machine?: string | undefined;
  /** The value of --timeout. It limits each wait for the cluster, but not a download. */
  readonly timeout?: number | undefined;
}

type Reader = (place: ExecTargetBody, snapshots: DataSnapshot[]) => Promise<void>;

/**
 * Reads the repository in the unit's backup job, or else on the machine that a restore would take.
 * @param readMore - is called while the unit of `place` has the repository's secret
 */
export async function listSnapshots(
  context: CommandContext,
  access: RepositoryAccess,
  readMore?: Reader,
): Promise<DataSnapshot[]> {
  const client = context.connect();
  const { backup, source = backup, machine } = access;
  let snapshots: DataSnapshot[] = [];
  const read = async (place: ExecTargetBody, signal?: AbortSignal): Promise<void> => {
    const steps = clientSteps(client, place, 'restore', '');
    snapshots = parseSnapshots(await steps.run('snapshots', [source.unit], signal));
    await readMore?.(place, snapshots);
  };
  // The job of a project with limits takes no command, and answers with `not-runnable`.
  const elsewhere = ['not-placed', 'not-on-machine', 'not-here', 'machine-absent', 'not-runnable'];
  const isRead =
    source.project === backup.project &&
    (await client
      .runPlace(backupUnitsOf(backup.unit).job, machine)
      .then(read)
      .then(() => true, fallbackOnErrorCodes(elsewhere, false)));
  if (!isRead) await readInHelper(context, access, read);
  return snapshots;
}

/** Returns what tells the snapshots of this cluster from those of others. */
export async function clusterIdentity({ connect }: CommandContext) {
  const [{ id }, { restore }] = await Promise.all([connect().cluster(), connect().restore()]);
  return { cluster: id, restore };
}

/** Reads the repository from a machine, in a temporary unit that brings the secret there. */
async function readInHelper(
  context: CommandContext,
  { backup: { unit, project }, source, machine, timeout = helperLoadSeconds }: RepositoryAccess,
  read: (place: ExecTargetBody, signal: AbortSignal) => Promise<void>,
): Promise<void> {
  const to = machine ?? (await context.connect().repeatedDataRestorePlan(unit)).machine;
  const cluster = clientCluster(context, timeout);
  const name = `data-list-${unit.replace('@', ':')}`;
  const state = { ...initialState({ kind: 'restore', unit, to, units: [] }, Date.now()), source };

  // The write below replaces any unit of this name. This call is made only for its check: it throws
  // if such a unit exists and is not a helper that an earlier musterctl has left behind.
  await readClientOperation(cluster, state, name);
  const secret = await fetchBackupSecretName(context.connect(), source?.project ?? project);
  const file = clientHelperFile(state, secret);
  const revision = await cluster.writeUnits([
    { name, file, desiredState: 'loaded', replace: true },
  ]);
  try {
    await runInterruptibly(async (signal) => {
      await cluster.awaitUnits([name], 'loaded', revision);
      await read(await cluster.runPlace(name, to), signal);
    });
  } finally {
    await context.connect().destroyUnits([name]);
  }
}
