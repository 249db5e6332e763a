import { backupUnitsOf } from '@muster/core/data/backup-names';
import { hasTimerRunFailed } from '@muster/core/model/timer';
import { shortList } from '@muster/core/text/first-few';
import { escapeControls } from '@muster/core/text/printable';
import type { DataBackupsBody } from '@muster/protocol/bodies';
import { ageText } from './time-text.ts';

export type DataBackup = DataBackupsBody['backups'][number];

const maxLines = 5;

/** Returns a text such as `last good backup 3h ago; the latest has failed`. */
export function dataBackupText(
  { lastSuccess, result, method, stopped, faults, omitted }: DataBackup,
  now: number,
): string {
  const parts = [
    lastSuccess === null ? 'no backup yet' : `last good backup ${ageText(lastSuccess, now)} ago`,
    result === 'running' && 'one is running',
    result !== null && hasTimerRunFailed({ result }) && 'the latest has failed',
    stopped.length > 0 && `it has stopped ${stopped.join(', ')}`,
    faults.includes('damaged') && 'the repository is damaged',
    faults.includes('vanished') && 'earlier snapshots are gone',
    (method === 'live' || faults.includes('inconsistent')) && 'may be inconsistent',
    omitted.length > 0 && `leaves out ${escapeControls(shortList(omitted))}`,
  ];
  return parts.filter(Boolean).join('; ');
}

/** Returns the lines of `status` about the oldest backups. */
export function dataBackupLines(backups: readonly DataBackup[], now: number): string[] {
  const lines = backups
    .toSorted((a, b) => (a.lastSuccess ?? 0) - (b.lastSuccess ?? 0))
    .slice(0, maxLines)
    .map((backup) => `  Data of ${backup.unit}: ${dataBackupText(backup, now)}`);
  const more = backups.length - lines.length;
  return more > 0 ? [...lines, `  and ${more} more: musterctl data list`] : lines;
}

/** Returns a note for `explain` if a backup has stopped the unit. */
export function backupStopNotes(backups: readonly DataBackup[], name: string): string[] {
  return backups
    .filter(({ stopped }) => stopped.includes(name))
    .map(
      ({ unit }) =>
        `a backup has stopped it. To give that up: musterctl stop ${backupUnitsOf(unit).job}`,
    );
}
