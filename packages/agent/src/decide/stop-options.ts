import { quadletTypeIn } from '@muster/core/quadlet/stored-text';
import { parseTimeSpan } from '@muster/core/text/time-span';
import { changedOptions } from '@muster/core/unit-file/compare';
import { isSystemdTrue, lastOption } from '@muster/core/unit-file/parser';
import type { UnitFile } from '@muster/core/unit-file/parser';

const stopCommand = /^ExecStop(?:Pre|Post)?$/;
const signalToMainProcess = /^[-+!]*(?:\S*\/)?kill(?: +(?:-[\w-]+|[A-Z\d]+))* +\$\{?MAINPID\}?$/;

/** These options say how systemd ends a unit, or what it or podman removes afterwards. */
const readAtStop = new Set([
  'KillMode',
  'KillSignal',
  'RestartKillSignal',
  'FinalKillSignal',
  'SendSIGHUP',
  'RuntimeDirectory',
  'RuntimeDirectoryPreserve',
  'PIDFile',
  'RemoveIPC',
  'Symlinks',
  'ContainerName',
  'PodName',
  'GlobalArgs',
  'ContainersConfModule',
  'RemoveOnStop',
]);

/** A stop command can depend on nearly all options, so this lists those on which it cannot. */
const unrelatedToStop = /^(?:Exec(?:Start|Reload|Condition)|Restart|Timeout|StartLimit)/;

/** Whether a unit that runs with the file `before` has to stop before systemd reads `after`. */
export function mustStopByOldFile(before: UnitFile, after: UnitFile): boolean {
  // An old command that hangs would otherwise block the very file that puts a limit on it.
  if (!hasStopTimeout(before) && hasStopTimeout(after)) return false;
  if (quadletTypeIn(before) !== quadletTypeIn(after)) return true;
  const hasCommands = before.options.some(
    ({ name, value }) => stopCommand.test(name) && value !== '' && !signalToMainProcess.test(value),
  );
  const removesSockets = isSystemdTrue(lastOption(before, 'Socket', 'RemoveOnStop'));
  return changedOptions(before, after).some(({ section, name, needsRestart }) => {
    if (!needsRestart || section === 'Unit') return false;
    // A reload makes a running timer fire at once if one of its new times has passed since its start.
    if (section === 'Timer') return true;
    if (stopCommand.test(name) || readAtStop.has(name)) return true;
    return (hasCommands || removesSockets) && !unrelatedToStop.test(name);
  });
}

function hasStopTimeout({ options }: UnitFile): boolean {
  const limit = options.findLast(({ name }) => /^Timeout(?:Stop)?Sec$/.test(name));
  const span = limit === undefined ? null : parseTimeSpan(limit.value);
  return span !== 0 && span !== Infinity;
}
