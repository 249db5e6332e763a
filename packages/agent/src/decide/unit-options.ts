import { quadletUnitName } from '@muster/core/quadlet/file-names';
import { joinedPodAndNetworkUnits } from '@muster/core/quadlet/stored-text';
import {
  isSystemdTrue,
  lastOption,
  optionValues,
  parseUnitFile,
} from '@muster/core/unit-file/parser';
import type { UnitFile } from '@muster/core/unit-file/parser';
import { expandSpecifiers, parseUnitName } from '@muster/core/unit-file/unit-name';

/** The options of a unit file that `AgentRestartPolicy` needs. Specifiers are not expanded. */
export interface AgentRestartOptions {
  /** The unit has `Restart=always`, and no option that makes systemd leave it down. */
  readonly restartsAlways: boolean;
  /** Units that take this one down when they are stopped. */
  readonly boundTo: readonly string[];
  /** Units that systemd stops when this one is started. */
  readonly conflicts: readonly string[];
}

export function readRestartOptions(text: string): AgentRestartOptions {
  const file = parseUnitFile(text);
  const slice = lastOption(file, 'Service', 'Slice');
  // With these options systemd may leave the unit down, depending on how it ended. That is no
  // longer known, because systemd unloads inactive units.
  const mayStayDown =
    (lastOption(file, 'Service', 'RestartPreventExitStatus') ?? '') !== '' ||
    isSystemdTrue(lastOption(file, 'Unit', 'StopWhenUnneeded'));
  return {
    restartsAlways: lastOption(file, 'Service', 'Restart') === 'always' && !mayStayDown,
    boundTo: [
      ...joinedPodAndNetworkUnits(file),
      ...namesIn(file, ['BindsTo', 'Requires', 'Requisite', 'PartOf']),
      // When a slice is stopped, all units in it are stopped.
      ...(slice === null ? [] : [slice]),
    ],
    conflicts: namesIn(file, ['Conflicts']),
  };
}

/** Returns the units without which this one cannot start, and those that only should come first. */
export function readDependencies(
  text: string,
  unit: string,
): { needed: string[]; wanted: string[] } {
  const file = parseUnitFile(text);
  const { stem, type } = parseUnitName(unit);
  const needed = [
    ...joinedPodAndNetworkUnits(file),
    ...namesIn(file, ['BindsTo', 'Requires', 'Requisite']),
  ];
  if (['timer', 'path', 'socket'].includes(type)) {
    needed.push(
      lastOption(file, 'Timer', 'Unit') ??
        lastOption(file, 'Path', 'Unit') ??
        lastOption(file, 'Socket', 'Service') ??
        `${stem}.service`,
    );
  }
  const expand = (name: string): string => expandSpecifiers(name, unit);
  return { needed: needed.map(expand), wanted: namesIn(file, ['Wants', 'After']).map(expand) };
}

function namesIn(file: UnitFile, options: readonly string[]): string[] {
  return options
    .flatMap((option) => optionValues(file, 'Unit', option))
    .flatMap((value) => value.split(/\s+/))
    .filter((name) => name !== '')
    .map((name) => quadletUnitName(name) ?? name);
}
