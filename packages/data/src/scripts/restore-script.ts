import record from './backup-record.sh' with { type: 'text' };
import directories from './directories.sh' with { type: 'text' };
import locks from './locks.sh' with { type: 'text' };
import markers from './markers.sh' with { type: 'text' };
import restic from './restic.sh' with { type: 'text' };
import restore from './restore.sh' with { type: 'text' };
import sftp from './sftp.sh' with { type: 'text' };
import startCheck from './start-check.sh' with { type: 'text' };
import watchdog from './watchdog.sh' with { type: 'text' };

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
