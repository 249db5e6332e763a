import { nullOnErrorCode } from '@muster/client';
import type { ApiClient } from '@muster/client';
import { backupUnitsOf } from '@muster/core';
import { clientHelperFile, initialState, parseSnapshots } from '@muster/data';
import type { DataSnapshot } from '@muster/data';
import type { DataOperationBody } from '@muster/protocol';
import type { CommandContext } from '../connection/context.ts';
import type { DataBackup } from '../output/backup-lines.ts';
import { runInterruptibly } from '../progress/until-interrupted.ts';
import {
  clientCluster,
  clientSteps,
  helperLoadSeconds,
  readClientOperation,
} from './client-cluster.ts';

/** Returns the unit's restore that the leader carries out, or that has failed halfway. */
export async function findUnfinishedRestore(
  client: ApiClient,
  name: string,
): Promise<DataOperationBody | undefined> {
  const all = await client.dataOperations();
  return all.find(
    ({ unit, kind, phase }) => unit === name && kind === 'restore' && phase !== 'over',
  );
}

/** Reads the repository from the unit's machine, or from another one if that is gone. */
export async function listSnapshots(
  context: CommandContext,
  backup: DataBackup,
): Promise<DataSnapshot[]> {
  const client = context.connect();
  const { unit } = backup;
  const own = await readIn(client, backupUnitsOf(unit).job, unit)
    .catch(nullOnErrorCode('not-placed'))
    .catch(nullOnErrorCode('machine-absent'));
  if (own !== null) return own;
  const isRestoring = (await findUnfinishedRestore(client, unit)) !== undefined;
  const { machine } = await (isRestoring
    ? client.repeatedDataRestorePlan(unit)
    : client.dataRestorePlan(unit));
  return listSnapshotsOn(context, backup, machine);
}

/** Reads the repository from a machine, in a temporary unit that brings the secret there. */
export async function listSnapshotsOn(
  context: CommandContext,
  { unit, project }: DataBackup,
  machine: string,
  timeout = helperLoadSeconds,
): Promise<DataSnapshot[]> {
  const cluster = clientCluster(context, timeout);
  const name = `data-list-${unit.replace('@', ':')}`;
  const state = initialState({ kind: 'restore', unit, to: machine, units: [] }, Date.now());
  // This refuses to replace a unit of the user.
  await readClientOperation(cluster, state, name);
  const file = clientHelperFile(state, project ?? undefined);
  const revision = await cluster.writeUnits([
    { name, file, desiredState: 'loaded', replace: true },
  ]);
  let snapshots: DataSnapshot[] = [];
  try {
    await runInterruptibly(async (signal) => {
      await cluster.awaitUnits([name], 'loaded', revision);
      snapshots = await readIn(context.connect(), name, unit, signal);
    });
    return snapshots;
  } finally {
    await context.connect().destroyUnits([name]);
  }
}

async function readIn(
  client: ApiClient,
  helper: string,
  unit: string,
  signal?: AbortSignal,
): Promise<DataSnapshot[]> {
  const steps = clientSteps(client, await client.runPlace(helper), 'restore', '');
  return parseSnapshots(await steps.run('snapshots', [unit], signal));
}
