import { CommandFailedError, escapeControls, publicStatePath } from '@muster/core';
import type { DiskImage } from '@muster/core';
import type { DataRestorePlanBody } from '@muster/protocol';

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
  { unit, cluster, id }: { unit: string; cluster?: string; id: string | undefined },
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

/** A directory with its path in the snapshot and on the machine, and the size of its image or 0. */
export type RestoredDirectory = DiskImage & { readonly saved: string };

/**
 * Returns the directories of the units that a snapshot has, and the data that it lacks.
 * @throws {CommandFailedError} if the snapshot does not fit the units as they are now
 */
export function matchSnapshot(
  snapshot: DataSnapshot,
  plan: DataRestorePlanBody,
  unit: string,
): { directories: RestoredDirectory[]; missing: string[] } {
  if (snapshot.method === 'dump' && plan.restoreCommand === null)
    throw new CommandFailedError(
      `it has a dump: give ${unit} its BackupCommand= and RestoreCommand= again`,
    );
  const saved = snapshot.paths.map(publicStatePath);
  const lacking = plan.directories.filter((path) => !saved.includes(path));
  const unused = saved.filter((path) => !plan.directories.includes(path));
  if (lacking.length > 0 && unused.length > 0) {
    const mismatch = `it has ${unused.join(', ')}, but the units use ${lacking.join(', ')}`;
    throw new CommandFailedError(escapeControls(`${mismatch}: apply the old names first`));
  }
  const directories = snapshot.paths
    .filter((path) => plan.directories.includes(publicStatePath(path)))
    .map((path) => {
      const image = plan.images.find(
        (each) => publicStatePath(each.path) === publicStatePath(path),
      );
      return { saved: path, path, bytes: 0, ...image };
    });
  return { directories, missing: [...lacking, ...plan.omitted] };
}
