import record from './backup-record.sh' with { type: 'text' };
import backup from './backup.sh' with { type: 'text' };
import confined from './confined.sh' with { type: 'text' };
import directories from './directories.sh' with { type: 'text' };
import markers from './markers.sh' with { type: 'text' };
import pause from './pause.sh' with { type: 'text' };
import restic from './restic.sh' with { type: 'text' };
import sftp from './sftp.sh' with { type: 'text' };
import verify from './verify.sh' with { type: 'text' };
import watchdog from './watchdog.sh' with { type: 'text' };

const parts = [
  directories,
  markers,
  sftp,
  restic,
  watchdog,
  record,
  verify,
  confined,
  pause,
  backup,
];

/** The bash script of the jobs that `generateBackupUnits` writes. */
export const backupScript = parts.join('\n');
