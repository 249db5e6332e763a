import record from './backup-record.sh';
import directories from './directories.sh';
import locks from './locks.sh';
import markers from './markers.sh';
import restic from './restic.sh';
import restore from './restore.sh';
import sftp from './sftp.sh';
import startCheck from './start-check.sh';
import watchdog from './watchdog.sh';

const parts = [directories, locks, markers, sftp, restic, watchdog, record, startCheck, restore];

/** The bash script that runs on the machine of a restore. restore.sh describes its arguments. */
export const dataRestoreScript = parts.join('\n');

export const dataRestoreSteps = [
  'lock',
  'snapshots',
  'dump',
  'prepare',
  'download',
  'guard',
  'set-aside',
  'install',
  'mark-started',
  'sync',
  'release',
  'discard',
  'is-guarded',
  'identify',
  'identify-copy',
  'assert-kept',
  'put-back',
  'list-markers',
  'copy-markers',
  'fingerprint',
  'list-crashed',
  'log',
] as const;

export type DataRestoreStep = (typeof dataRestoreSteps)[number];
