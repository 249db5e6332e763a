import directories from './directories.sh';
import locks from './locks.sh';
import restic from './restic.sh';
import restore from './restore.sh';

/** The bash script that runs on the machine of a restore. restore.sh describes its arguments. */
export const dataRestoreScript = [directories, locks, restic, restore].join('\n');

export const dataRestoreSteps = [
  'lock',
  'snapshots',
  'prepare',
  'download',
  'guard',
  'set-aside',
  'install',
  'sync',
  'release',
  'discard',
] as const;

export type DataRestoreStep = (typeof dataRestoreSteps)[number];
