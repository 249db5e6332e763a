import { lastOption } from '../unit-file/parser.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import { quadletTypeIn } from '../quadlet/stored-text.ts';

/** Like in systemd, a service with neither `Type=` nor a command is a oneshot. */
export function isOneshot(file: UnitFile): boolean {
  const hasCommand =
    lastOption(file, 'Service', 'ExecStart') !== null || quadletTypeIn(file) !== null;
  return (lastOption(file, 'Service', 'Type') ?? (hasCommand ? 'simple' : 'oneshot')) === 'oneshot';
}

/** Returns whether the service stays active when its processes have ended. */
export function remainsAfterExit(file: UnitFile): boolean {
  return /^(?:1|yes|y|true|t|on)$/i.test(lastOption(file, 'Service', 'RemainAfterExit') ?? '');
}

/**
 * Returns whether the unit becomes inactive when its work is done, like a oneshot. Any other
 * inactive unit is down and can be started again.
 */
export function endsWhenDone(file: UnitFile): boolean {
  const isService = file.options.some(({ section }) => section === 'Service');
  return isService && isOneshot(file) && !remainsAfterExit(file);
}

/** As `endsWhenDone`, but also for a timer that becomes inactive when it has elapsed for the last time. */
export function mayEnd(file: UnitFile): boolean {
  const remains = lastOption(file, 'Timer', 'RemainAfterElapse') ?? '';
  return endsWhenDone(file) || /^(?:0|no|n|false|f|off)$/i.test(remains);
}
