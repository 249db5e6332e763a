import { publicStatePath } from '@muster/core/data/directories';
import type { DataOperationState } from '@muster/core/model/data-operation';
import type { SnapshotRef, SnapshotSummary } from '@muster/core/model/timer';
import type { DiskImage } from '@muster/core/options/disk-max';
import { isOwnHistory } from '@muster/core/recovery/restore';
import { CommandFailedError } from '@muster/core/runtime/command-errors';
import { escapeControls } from '@muster/core/text/printable';
import type { DataRestorePlanBody } from '@muster/protocol/bodies';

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
  /** The size without the holes of sparse files. */
  readonly usedBytes: number;
  readonly paths: readonly string[];
  /** The id of the cluster's latest restore at that time. */
  readonly restore?: string | undefined;
  /** Version 0.4.0 has stored it, without a tag for the restore. */
  readonly isRestoreUnknown?: boolean;
  /** The unit had started empty while the storage could not say whether it has snapshots. */
  readonly isUnchecked: boolean;
  /** A repair has removed unreadable data from it. */
  readonly isPartial: boolean;
}

export interface ClusterIdentity {
  readonly cluster?: string;
  readonly restore?: Parameters<typeof isOwnHistory>[1];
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
    return {
      id,
      at: Date.parse(time),
      cluster,
      series,
      method,
      bytes,
      usedBytes: Math.min(bytes, Number(tag('used')) * 1024 || bytes),
      paths,
      restore: tag('restore'),
      isRestoreUnknown: tag('restore') === undefined && tag('used') === undefined,
      isUnchecked: tag('start') === 'unchecked',
      isPartial: tags.includes('repaired'),
    };
  });
  return complete.sort((a, b) => a.at - b.at);
}

export function isOwnSnapshot(snapshot: DataSnapshot, own: ClusterIdentity): boolean {
  if (snapshot.cluster !== own.cluster) return false;
  return snapshot.isRestoreUnknown === true || isOwnHistory(snapshot, own.restore ?? null);
}

/** Leaves out the snapshots that have lost data, and those of an empty start that would hide older data. */
function trustedAmong(snapshots: readonly DataSnapshot[]): DataSnapshot[] {
  const hidesOlderData = ({ isUnchecked, series, at }: DataSnapshot): boolean =>
    isUnchecked &&
    snapshots.some((old) => !old.isUnchecked && old.series !== series && old.at < at);
  return snapshots.filter((each) => !each.isPartial && !hidesOlderData(each));
}

/** This decides both what a restore takes, and what `status` says that it will take. */
function defaultAmong(snapshots: readonly DataSnapshot[], own: ClusterIdentity) {
  return trustedAmong(snapshots).findLast((each) => isOwnSnapshot(each, own));
}

/** Returns the default of a restore, and the cluster's latest snapshot if that is another one. */
export function summarizeSnapshots(
  snapshots: readonly DataSnapshot[],
  own: ClusterIdentity,
): Omit<SnapshotSummary, 'listedAt'> {
  const refOf = ({ id, at }: DataSnapshot): SnapshotRef => ({ id: id.slice(0, 8), at });
  const chosen = defaultAmong(snapshots, own);
  const latest = snapshots.findLast(({ cluster }) => cluster === own.cluster);
  const summary = { chosen: chosen && refOf(chosen) };
  if (latest === undefined || latest === chosen) return summary;
  const flaw = latest.isPartial ? 'partial' : 'empty-start';
  const reason = isOwnSnapshot(latest, own) ? flaw : 'other-copy';
  return { ...summary, newer: { ...refOf(latest), reason } };
}

/** Returns the snapshot whose id begins with `id`, or without one the cluster's latest. */
export function chooseSnapshot(
  snapshots: readonly DataSnapshot[],
  { unit, id, ...own }: ClusterIdentity & { unit: string; id: string | undefined },
): DataSnapshot {
  const [chosen, second] =
    id === undefined
      ? [defaultAmong(snapshots, own)]
      : snapshots.filter((each) => each.id.startsWith(id));
  if (chosen !== undefined && second === undefined) return chosen;
  const what = id === undefined ? 'snapshot from this cluster' : `single snapshot ${id}`;
  const latest = id === undefined ? trustedAmong(snapshots).at(-1) : undefined;
  const example = latest ? `. The latest is --snapshot ${latest.id.slice(0, 8)}` : '';
  const remedy =
    snapshots.length === 0
      ? 'to start without data, say --empty'
      : `choose one from "musterctl data list ${unit}" with --snapshot${example}`;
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
  { unit, source, isPartial }: Pick<DataOperationState, 'unit' | 'source' | 'isPartial'>,
): { directories: RestoredDirectory[]; missing: string[] } {
  if (snapshot.method === 'dump' && plan.restoreCommand === null)
    throw new CommandFailedError(
      `it has a dump: give ${unit} its BackupCommand= and RestoreCommand= again`,
    );
  if (snapshot.isPartial && !isPartial)
    throw new CommandFailedError('it has lost data: say --partial to take the rest');
  const names = snapshot.paths.map(publicStatePath);
  const targets = source ? mapDirectories(names, plan.directories, source.unit, unit) : names;
  const lacking = plan.directories.filter((path) => !targets.includes(path));
  const unused = targets.filter((path) => !plan.directories.includes(path));
  if (lacking.length > 0 && unused.length > 0) {
    const mismatch = `it has ${unused.join(', ')}, but the units use ${lacking.join(', ')}`;
    throw new CommandFailedError(escapeControls(`${mismatch}: apply the old names first`));
  }
  const directories = snapshot.paths.flatMap((saved, index) => {
    const target = targets[index] ?? '';
    if (!plan.directories.includes(target)) return [];
    const image = plan.images.find((each) => publicStatePath(each.path) === target);
    const isPrivate = saved !== names[index] && !target.endsWith('/_data');
    const path = isPrivate ? target.replace('/var/lib', '$&/private') : target;
    return { saved, path, bytes: 0, ...image };
  });
  return { directories, missing: [...lacking, ...plan.omitted] };
}

/**
 * Returns the own directory for each of another unit's, or that one itself if none fits. Their
 * names may differ in the same prefix as those of the units. A single directory always fits.
 */
function mapDirectories(
  saved: readonly string[],
  own: readonly string[],
  source: string,
  unit: string,
): readonly string[] {
  if (saved.length === 1 && own.length === 1) return own;
  let [from, to] = [source, unit];
  while (from !== '' && from.at(-1) === to.at(-1))
    [from, to] = [from.slice(0, -1), to.slice(0, -1)];
  return saved.map((path) => {
    const [parent = ''] = /^\/var\/lib\/(?:containers\/storage\/volumes\/)?/.exec(path) ?? [];
    const renamed = path.replace(parent + from, parent + to);
    return !own.includes(path) && own.includes(renamed) && !saved.includes(renamed)
      ? renamed
      : path;
  });
}
