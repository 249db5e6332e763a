import backup from './backup.sh';
import directories from './directories.sh';
import restic from './restic.sh';

/** The bash script of the jobs that `generateBackupUnits` writes. */
export const backupScript = [directories, restic, backup].join('\n');
