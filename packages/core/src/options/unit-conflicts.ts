import { optionValues } from '../unit-file/parser.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import { readUnitListOption } from './option-values.ts';

/**
 * musterd lists in this section those units of `[Unit] Conflicts=` that have to share the unit's
 * machine. systemd settles such a conflict there, by running one of the two at a time.
 */
export const togetherSection = 'X-Together';

export function localConflictsOf(file: UnitFile): readonly string[] {
  return optionValues(file, togetherSection, 'Unit');
}

/** Returns the units of `[Unit] Conflicts=` that the scheduler keeps away from this one. */
export function separatingUnitConflicts(file: UnitFile, name: string): string[] {
  const named = readUnitListOption(file, name, 'Unit', ['Conflicts']);
  return [...new Set(named).difference(new Set(localConflictsOf(file)))];
}
