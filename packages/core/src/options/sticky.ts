import { lastOption } from '../unit-file/parser.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import { templateOf } from '../unit-file/unit-name.ts';
import { fleetSection } from './option-values.ts';

/** Reads `Sticky=`. A misspelt value is refused, because taking it for "no" could lose data. */
export function readSticky(
  value: string | null,
  isGlobal: boolean,
): { isSticky: boolean; problems: string[]; warnings: string[] } {
  const isYes = value !== null && /^(?:1|yes|y|true|t|on)$/i.test(value);
  const isValid = value === null || isYes || /^(?:0|no|n|false|f|off)$/i.test(value);
  return {
    isSticky: isYes && !isGlobal,
    problems: isValid ? [] : [`Sticky=${value} is neither yes nor no`],
    warnings: isYes && isGlobal ? [`Sticky=${value} has no effect on a global unit`] : [],
  };
}

interface Place {
  readonly machineId: string | null;
  readonly isGlobal: boolean;
}

/** Whether the unit can move, and its file does not say what is to become of its data. */
export function mayLeaveDataBehind(file: UnitFile, { machineId, isGlobal }: Place): boolean {
  return machineId === null && !isGlobal && lastOption(file, fleetSection, 'Sticky') === null;
}

export function dataWarning(option: string): string {
  return `the data of ${option} stay on the machine, and elsewhere it begins empty: Sticky=yes in [X-Fleet] keeps the unit with them, and Sticky=no says that they may be lost`;
}

/** The template has this warning, so that it is not repeated for each instance. */
export function stateDirectoryWarnings(file: UnitFile, name: string, place: Place): string[] {
  const directory = lastOption(file, 'Service', 'StateDirectory');
  if (directory === null || templateOf(name) !== null) return [];
  return mayLeaveDataBehind(file, place) ? [dataWarning(`StateDirectory=${directory}`)] : [];
}
