import {
  backupSecretIn,
  dataRestoreHelperPrefix,
  unitsWithBackup,
} from '@muster/core/data/backup-job';
import { backupUnitsOf } from '@muster/core/data/backup-names';
import { currentFileOf } from '@muster/core/data/directories';
import { latestDataOperationOf } from '@muster/core/data/undo-rules';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import { diskImageOf, unreservedImageBytes } from '@muster/core/options/disk-max';
import { formatBytes } from '@muster/core/text/quantities';
import { mergeTimerHistory } from '@muster/core/unit-facts/timer-history';
import { optionValues } from '@muster/core/unit-file/parser';
import type { ProblemFinder } from './finder.ts';

const overdueMs = 6 * 3_600_000;
/** A new secret has this long to reach its machines. */
const deliveryMs = 60_000;

/** Finds backups that do not run. */
export const findOverdueDataBackups: ProblemFinder = ({ snapshot, now }) =>
  unitsWithBackup(snapshot).flatMap((unit) => {
    const machines = [...(snapshot.states.get(unit)?.keys() ?? [])];
    const isWanted = machines.length > 0 && snapshot.units.get(unit)?.desiredState !== 'inactive';
    const cause = isWanted && !snapshot.restore?.isTrial ? whyOverdue(snapshot, unit, now) : null;
    if (cause === null) return [];
    const [why, remedy] = cause;
    const title = `The data of ${unit} are not being backed up`;
    return { subject: unit, title, why, remedy, units: [unit], machines };
  });

function whyOverdue(
  snapshot: ClusterSnapshot,
  unit: string,
  now: number,
): [why: string, remedy: string] | null {
  const { job, timer } = backupUnitsOf(unit);
  const [owner, stored] = [snapshot.units.get(unit), snapshot.units.get(timer)];
  if (stored === undefined) {
    const project = snapshot.projects.get(owner?.project?.name ?? '');
    // The rollout has yet to create the timer. If it is stuck, that is a problem of its own.
    if (project !== undefined && project.done.at(-1) !== project.revision) return null;
    return [`${timer} does not exist.`, `Apply a project that lists ${unit}, with --reset.`];
  }
  if (stored.desiredState !== 'launched') {
    // An unfinished operation starts it at its end, and is a problem of its own.
    if ((latestDataOperationOf(snapshot, unit)?.phase ?? 'over') !== 'over') return null;
    return [
      `${timer} is stopped.`,
      `Unless a move or restore is unfinished: musterctl start ${timer}`,
    ];
  }
  const { run, lastSuccess } = mergeTimerHistory(snapshot, timer, now) ?? {};
  if (run?.result === 'running' && now - run.at > overdueMs)
    return [`${job} has run for more than 6 hours.`, `See why: musterctl logs ${job}`];
  const secret = snapshot.credentials.get(backupSecretIn(snapshot, owner?.project?.name));
  if (secret === undefined && lastSuccess !== undefined)
    return [
      'Its project no longer has backup storage.',
      'Apply it with Backup=no, or: musterctl backup-storage set FILE',
    ];
  if (secret && run?.result === 'condition' && run.at > (secret.origin.at ?? 0) + deliveryMs)
    return [
      `${job} was skipped, because its machine lacked ${secret.name}.`,
      `See the log of musterd there, and then: musterctl data backup ${unit}`,
    ];
  const [state] = snapshot.states.get(timer)?.values() ?? [];
  if (state?.subState === 'elapsed' || (state?.timer?.next ?? now) < now - overdueMs)
    return [`${timer} does not fire.`, 'Check the value of Backup=, and the clock of the machine.'];
  return null;
}

/** Finds restores of data that have stopped their units. Only musterctl continues them. */
export const findUnfinishedDataRestores: ProblemFinder = ({ snapshot }) =>
  [...snapshot.units.values()].flatMap(({ name, project }) => {
    if (!name.startsWith(dataRestoreHelperPrefix) || project !== undefined) return [];
    const noted = (key: string) => optionValues(currentFileOf(snapshot, name), 'X-Restore', key);
    const units = [...noted('Launched'), ...noted('Loaded')];
    if (units.length === 0) return [];
    return {
      subject: name,
      title: `The restore of ${noted('Unit').join()} is unfinished`,
      why: 'Its units may be unable to start. The restore is under way, has failed, or its musterctl was killed.',
      remedy: `If it no longer runs: musterctl data restore ${noted('Unit').join()}`,
      units,
    };
  });

/** Finds images that are smaller or greater than `DiskMax=` says. */
export const findMismatchedDiskImages: ProblemFinder = ({ snapshot }) => {
  const images = [...snapshot.machines.values()].flatMap(({ id, diskImages = [] }) =>
    diskImages.map((image) => ({ id, image })),
  );
  if (images.length === 0) return [];
  const wanted = [...snapshot.units.values()]
    .filter(({ hash }) => snapshot.files.get(hash)?.includes('\nDiskMax='))
    .flatMap(({ name }) => diskImageOf(currentFileOf(snapshot, name), name) ?? []);
  return images.flatMap(({ id, image }) => {
    const [what, size] = [`The image of ${image.path} on ${id}`, formatBytes(image.bytes, 'up')];
    const common = { subject: `${id} ${image.path}`, machines: [id] };
    const unreserved = unreservedImageBytes(image, wanted);
    if (unreserved > 0)
      return {
        ...common,
        title: `${what} takes ${formatBytes(unreserved)} that no DiskMax= reserves`,
        why: 'Images never shrink and outlive their units, so the scheduler overestimates the free space.',
        remedy: `Give its unit DiskMax=${size}. If no unit needs the data, delete the image as the storage guide describes.`,
      };
    if (image.growthError === undefined) return [];
    const remedy = 'Correct that and restart its unit, or go back to the old DiskMax=.';
    return { ...common, title: `${what} could not grow`, why: image.growthError, remedy };
  });
};
