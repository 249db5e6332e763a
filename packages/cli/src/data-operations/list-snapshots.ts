import type { ApiClient } from '@muster/client';
import { backupUnitsOf, fallbackOnErrorCodes } from '@muster/core';
import { clientHelperFile, initialState, parseSnapshots } from '@muster/data';
import type { DataSnapshot } from '@muster/data';
import type { ExecTargetBody } from '@muster/protocol';
import type { CommandContext } from '../connection/context.ts';
import type { DataBackup } from '../output/backup-lines.ts';
import { runInterruptibly } from '../progress/until-interrupted.ts';
import {
  clientCluster,
  clientSteps,
  helperLoadSeconds,
  readClientOperation,
} from './client-cluster.ts';

/**
 * Reads the repository in the unit's backup job, or else on the machine that a restore would take.
 * @param machine - only this one is asked
 */
export async function listSnapshots(
  context: CommandContext,
  backup: DataBackup,
  machine?: string,
  timeout?: number,
): Promise<DataSnapshot[]> {
  const client = context.connect();
  const { unit } = backup;
  const own = await client
    .runPlace(backupUnitsOf(unit).job, machine)
    .then((place) => readIn(client, place, unit))
    .catch(
      fallbackOnErrorCodes(['not-placed', 'not-on-machine', 'not-here', 'machine-absent'], null),
    );
  if (own !== null) return own;
  return readInHelper(
    context,
    backup,
    machine ?? (await client.repeatedDataRestorePlan(unit)).machine,
    timeout,
  );
}

/** Reads the repository from a machine, in a temporary unit that brings the secret there. */
async function readInHelper(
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
      snapshots = await readIn(
        context.connect(),
        await cluster.runPlace(name, machine),
        unit,
        signal,
      );
    });
    return snapshots;
  } finally {
    await context.connect().destroyUnits([name]);
  }
}

async function readIn(
  client: ApiClient,
  place: ExecTargetBody,
  unit: string,
  signal?: AbortSignal,
): Promise<DataSnapshot[]> {
  const steps = clientSteps(client, place, 'restore', '');
  return parseSnapshots(await steps.run('snapshots', [unit], signal));
}
