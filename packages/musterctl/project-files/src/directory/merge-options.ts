import type { UnitOption } from '@muster/core/unit-file/parser';
import type { FileLocation } from './problems.ts';

/** An option with the file and line that it comes from. */
export interface OptionWithLocation extends UnitOption {
  readonly path: string;
  readonly line: number;
}

/**
 * Merges the options of a unit file and its drop-ins, in the order of the normalised text. All
 * assignments stay, also empty ones: only systemd knows which options add up and which replace.
 *
 * The files have to be parsed one by one. In joined texts, an open section or a backslash at the
 * end of one file would reach into the next.
 */
export function mergeDropInOptions(
  files: readonly (readonly OptionWithLocation[])[],
): OptionWithLocation[] {
  return [...Map.groupBy(files.flat(), ({ section }) => section).values()].flat();
}

/**
 * Returns where a line of a unit's merged text was written. A continued line gives the first line
 * of its option, and the header of a section gives its first option.
 * @param line - from 1; null gives the unit file as a whole
 */
export function locationOfMergedLine(
  unit: { readonly path: string; readonly options: readonly OptionWithLocation[] },
  line: number | null,
): FileLocation {
  const option = line === null ? undefined : optionsByLine(unit.options)[Math.max(0, line - 1)];
  return option === undefined
    ? { path: unit.path, line: null }
    : { path: option.path, line: option.line };
}

/** Caches the last line index, because a search for each finding would take quadratic time. */
let indexed: { options: readonly OptionWithLocation[]; byLine: OptionWithLocation[] } | undefined;

function optionsByLine(options: readonly OptionWithLocation[]): readonly OptionWithLocation[] {
  if (indexed?.options === options) return indexed.byLine;
  const byLine: OptionWithLocation[] = [];
  let section: string | null = null;
  for (const option of options) {
    let lines = option.value.split('\n').length;
    // Count the section header, and the blank line before each header but the first.
    if (option.section !== section) lines += section === null ? 1 : 2;
    section = option.section;
    for (; lines > 0; lines -= 1) byLine.push(option);
  }
  indexed = { options, byLine };
  return byLine;
}
