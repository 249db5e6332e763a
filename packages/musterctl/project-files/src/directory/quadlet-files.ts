import { quadletTypeOf, quadletUnitName } from '@muster/core/quadlet/file-names';
import { quadletPlaceholderOption } from '@muster/core/quadlet/stored-text';
import type { UnitOption } from '@muster/core/unit-file/parser';

/** Checks for a Quadlet volume or network file, which is embedded in the units that use it. */
export function isVolumeOrNetwork(fileName: string): boolean {
  return quadletTypeOf(fileName) !== null && quadletUnitName(fileName) === null;
}

/**
 * Returns the option that a Quadlet file needs if its main section is empty, as it often is for a
 * volume. A file without any section gets none, so that a truncated file is still refused.
 */
export function quadletPlaceholderOptions(
  path: string,
  text: string,
  options: readonly UnitOption[],
): UnitOption[] {
  const type = quadletTypeOf(path.toLowerCase());
  if (type === null || !/^[ \t]*\[/m.test(text)) return [];
  const placeholder = quadletPlaceholderOption(type);
  return options.some(({ section }) => section === placeholder.section) ? [] : [placeholder];
}
