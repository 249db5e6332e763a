import { nullOnErrorCode } from '@muster/client';
import { backupUnitsOf } from '@muster/core';
import { CommandFailedError } from '../args/errors.ts';
import type { CommandContext } from '../connection/context.ts';
import { DataStepRunner } from '../data-move/step-runner.ts';
import { awaitUnitState } from '../data-move/unit-states.ts';
import type { DataBackup } from '../output/backup-lines.ts';
import { dataHelperName, readDataRestoreRecord, writeDataRestoreRecord } from './helper-unit.ts';
import { dataRestoreScript } from '@muster/data';

/** A complete snapshot in a unit's repository. */
export interface DataSnapshot {
  readonly id: string;
  /** In ms since the epoch. */
  readonly at: number;
  readonly cluster: string;
  /** Changes when the unit gets new directories: after a move, a restore or an empty start. */
  readonly series: string;
  readonly method: string;
  readonly bytes: number;
  readonly paths: readonly string[];
}

interface ResticSnapshot extends Pick<DataSnapshot, 'id' | 'paths'> {
  readonly time: string;
  readonly hostname: string;
  readonly tags?: readonly string[];
}

/** Parses the output of `restic snapshots --json`. It omits drafts, and returns the oldest first. */
export function parseSnapshots(json: string): DataSnapshot[] {
  const all: readonly ResticSnapshot[] = JSON.parse(json) ?? [];
  const complete = all.flatMap(({ id, time, hostname: cluster, paths, tags = [] }) => {
    const tag = (key: string) => tags.find((each) => each.startsWith(`${key}=`))?.split('=')[1];
    const [series, method, bytes] = [tag('series'), tag('method'), Number(tag('kib')) * 1024];
    if (series === undefined || method === undefined || !Number.isSafeInteger(bytes)) return [];
    return { id, at: Date.parse(time), cluster, series, method, bytes, paths };
  });
  return complete.sort((a, b) => a.at - b.at);
}

/** Returns the snapshot whose id begins with `id`, or without one the cluster's latest. */
export function chooseSnapshot(
  snapshots: readonly DataSnapshot[],
  { unit, cluster, id }: { unit: string; cluster: string; id: string | undefined },
): DataSnapshot {
  const [chosen, second] =
    id === undefined
      ? snapshots.filter((each) => each.cluster === cluster).slice(-1)
      : snapshots.filter((each) => each.id.startsWith(id));
  if (chosen !== undefined && second === undefined) return chosen;
  const what = id === undefined ? 'snapshot from this cluster' : `single snapshot ${id}`;
  const remedy =
    snapshots.length === 0
      ? 'to start without data, say --empty'
      : `choose one from "musterctl data list ${unit}" with --snapshot`;
  throw new CommandFailedError(`${unit} has no ${what}: ${remedy}`);
}

/** Reads the repository from the unit's machine, or from another one if that is gone. */
export async function listSnapshots(
  context: CommandContext,
  backup: DataBackup,
): Promise<DataSnapshot[]> {
  const client = context.connect();
  const read = async (unit: string): Promise<DataSnapshot[]> => {
    const runner = new DataStepRunner(client, await client.runPlace(unit), dataRestoreScript, '');
    return parseSnapshots(await runner.run('snapshots', [backup.unit]));
  };
  const own = await read(backupUnitsOf(backup.unit).job)
    .catch(nullOnErrorCode('not-placed'))
    .catch(nullOnErrorCode('machine-absent'));
  if (own !== null) return own;
  const helper = dataHelperName(backup.unit, 'data-list-');
  const { machine } = await client.dataRestorePlan(backup.unit);
  // This refuses to replace a unit of the user.
  await readDataRestoreRecord(client, helper);
  const record = { machine, launched: [], loaded: [] };
  const afterRevision = await writeDataRestoreRecord(client, helper, backup, record);
  try {
    await awaitUnitState(
      context,
      { timeout: 60 },
      { units: [helper], until: 'loaded', afterRevision },
    );
    return await read(helper);
  } finally {
    await client.destroyUnits([helper]);
  }
}
