import type { UnitFileFindings } from '../unit-file/findings.ts';
import {
  isSystemdTrue,
  lastOption,
  optionValues,
  parseSystemdBoolean,
} from '../unit-file/parser.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import { fleetSection, lastFleetLine, splitWords } from './option-values.ts';

export const backupOptionNames = [
  'Backup',
  'BackupStop',
  'BackupCommand',
  'RestoreCommand',
  'BackupExclude',
] as const;

/**
 * The files are copied while the units are `stopped`, after a `dump`, or `live` with `BackupStop=no`.
 * By default, the units are `paused` if they have changed files during the copy.
 */
export const backupMethods = ['stopped', 'dump', 'paused', 'live'] as const;

export interface BackupPolicy {
  /** A value for `OnCalendar=`. */
  readonly calendar: string;
  readonly method: (typeof backupMethods)[number];
  /** Both commands are lines for `sh`. */
  readonly backupCommand: string | null;
  readonly restoreCommand: string | null;
  /** These paths are relative to each state directory and named volume of the unit. */
  readonly excludes: readonly string[];
}

/** Whether the file has `Backup=no`, in any spelling of a boolean. */
export function isBackupTurnedOff(file: UnitFile): boolean {
  return parseSystemdBoolean(lastFleetLine(file, 'Backup') ?? '') === false;
}

/** Returns null if the unit has no `Backup=`, or `Backup=no`. */
export function readBackupPolicy(file: UnitFile): BackupPolicy | null {
  const calendar = lastFleetLine(file, 'Backup');
  if (calendar === null || isBackupTurnedOff(file)) return null;
  const backupCommand = lastOption(file, fleetSection, 'BackupCommand');
  const restoreCommand = lastOption(file, fleetSection, 'RestoreCommand');
  const stops = parseSystemdBoolean(lastFleetLine(file, 'BackupStop') ?? '');
  const chosen = stops ? 'stopped' : 'live';
  const otherwise = stops === null ? 'paused' : chosen;
  const method = backupCommand === null ? otherwise : 'dump';
  const excludes = optionValues(file, fleetSection, 'BackupExclude')
    .flatMap(splitWords)
    .map((path) => path.replace(/(?<=[^/])\/$/, ''));
  return { calendar, method, backupCommand, restoreCommand, excludes };
}

/** Whether a path stays inside its directory, and means the same to systemd, restic and du. */
function isPlainRelativePath(path: string): boolean {
  return path.split('/').every((part) => /^(?!\.\.?$)[\w.@+-]+$/.test(part));
}

/** systemd checks the details. This catches words such as `yes` and `nightly`, and time spans. */
const calendarPattern =
  /^(?=[\w *:,./~+-]+$)(?:(?:minute|hour|dai|week|month|quarter|year|(?:semi-?)?annual)ly(?: [a-z]\S*)?$|(?:mon|tue|wed|thu|fri|sat|sun)(?:[a-z]*day)?\b|[\d*][\d*,./]*[:~-])/i;

/** Checks the options of backups. */
export function checkBackupOptions(
  file: UnitFile,
  name: string,
  isSticky: boolean,
): UnitFileFindings {
  const policy = readBackupPolicy(file);
  if (policy === null) {
    const stray = backupOptionNames.find((option) => lastFleetLine(file, option) !== null);
    const hasNoEffect = stray !== undefined && stray !== 'Backup';
    return {
      problems: [],
      warnings: hasNoEffect ? [`${stray}= has no effect without Backup=`] : [],
    };
  }
  const { calendar, method, backupCommand, restoreCommand, excludes } = policy;
  const stop = lastFleetLine(file, 'BackupStop');
  const problems = [
    !calendarPattern.test(calendar) &&
      `Backup=${calendar} is no calendar event: write daily, hourly or a time such as 03:00`,
    !(isSticky && /^\w[\w.@-]*\.service$/.test(name)) &&
      `Backup=${calendar} needs a stateful service, whose name has only letters, digits and "_.@-"`,
    parseSystemdBoolean(stop ?? 'no') === null && `BackupStop=${stop} is neither yes nor no`,
    method === 'dump' &&
      isSystemdTrue(stop) &&
      `BackupStop=${stop} cannot be used with BackupCommand=: choose one`,
    (backupCommand === null) !== (restoreCommand === null) &&
      'BackupCommand= writes a dump and RestoreCommand= loads it: give both',
    ...excludes.map(
      (path) =>
        !isPlainRelativePath(path) &&
        !path.startsWith('/') &&
        `BackupExclude=${path} is no path inside the state directory: write one such as data/cache, with only letters, digits and "_.@+-"`,
    ),
  ].filter((problem) => problem !== false);
  return { problems, warnings: [] };
}
