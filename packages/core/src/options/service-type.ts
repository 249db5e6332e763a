import { quadletTypeIn } from '../quadlet/stored-text.ts';
import { isSystemdTrue, lastOption, parseSystemdBoolean } from '../unit-file/parser.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import { fleetSection } from './option-values.ts';

/** The options that make a timer fire once, and those that make it fire repeatedly. */
export const oneShotTimerOptions = ['OnBootSec', 'OnStartupSec', 'OnActiveSec'];
export const repeatingTimerOptions = [
  'OnCalendar',
  'OnUnitActiveSec',
  'OnUnitInactiveSec',
  'OnClockChange',
  'OnTimezoneChange',
];

/** Like in systemd, a service with neither `Type=` nor a command is a oneshot. */
export function isOneshot(file: UnitFile): boolean {
  const hasCommand =
    lastOption(file, 'Service', 'ExecStart') !== null || quadletTypeIn(file) !== null;
  return (lastOption(file, 'Service', 'Type') ?? (hasCommand ? 'simple' : 'oneshot')) === 'oneshot';
}

/** Returns whether the service stays active when its processes have ended. */
export function remainsAfterExit(file: UnitFile): boolean {
  return isSystemdTrue(lastOption(file, 'Service', 'RemainAfterExit'));
}

/**
 * Returns whether the unit becomes inactive when its work is done, like a oneshot. Any other
 * inactive unit is down and can be started again. With `Once=yes`, even `RemainAfterExit=yes` keeps
 * a job active only in the boot in which it ran.
 */
export function isInactiveWhenDone(file: UnitFile): boolean {
  const isService = file.options.some(({ section }) => section === 'Service');
  if (!isService || !isOneshot(file)) return false;
  return !remainsAfterExit(file) || isSystemdTrue(lastOption(file, fleetSection, 'Once'));
}

/** Like `isInactiveWhenDone`, but also true for a timer that goes inactive after its last trigger. */
export function mayEndNormally(file: UnitFile): boolean {
  if (isInactiveWhenDone(file)) return true;
  return parseSystemdBoolean(lastOption(file, 'Timer', 'RemainAfterElapse')) === false;
}

/** Reads `Once=`. A misspelt value is refused, because taking it for "no" could repeat the job. */
export function readOnceOption(
  file: UnitFile,
  name: string,
  { isGlobal, reschedules }: { readonly isGlobal: boolean; readonly reschedules: boolean },
): { isOnce: boolean; problems: string[] } {
  const value = lastOption(file, fleetSection, 'Once');
  const refused = (problem: string) => ({ isOnce: false, problems: [problem] });
  if (value === null || parseSystemdBoolean(value) === false)
    return { isOnce: false, problems: [] };
  if (!isSystemdTrue(value)) return refused(`Once=${value} is neither yes nor no`);
  if (!name.endsWith('.service') || !isOneshot(file))
    return refused('Once=yes is for a job that ends: it needs a service with Type=oneshot');
  if (isGlobal)
    return refused('Once=yes runs a job on one machine, and Global= on all: remove one of them');
  const restart = lastOption(file, 'Service', 'Restart') ?? 'no';
  const repeating = [
    ...(restart === 'no' ? [] : [`Restart=${restart}`]),
    ...(reschedules ? ['Reschedule=on-failure'] : []),
  ];
  const problems = repeating.map(
    (option) => `Once=yes never repeats a failed run, and ${option} would: remove one of them`,
  );
  for (const option of ['RootDirectory', 'RootImage']) {
    if (lastOption(file, 'Service', option) === null) continue;
    problems.push(
      `Once=yes notes the run in a file of the machine, which ${option}= hides: remove one of them`,
    );
  }
  // systemd reopens the output file for each command, including those that muster appends.
  for (const option of ['StandardOutput', 'StandardError']) {
    if (lastOption(file, 'Service', option)?.startsWith('truncate:') !== true) continue;
    problems.push(
      `Once=yes adds commands after the job, which would empty the file of ${option}=truncate: again: use append: instead`,
    );
  }
  return { isOnce: true, problems };
}
