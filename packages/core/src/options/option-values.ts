import { firstFewSentences } from '../text/first-few.ts';
import { closestWordWithin } from '../text/suggestions.ts';
import { lastOption, optionValues } from '../unit-file/parser.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import { expandSpecifiers } from '../unit-file/unit-name.ts';
import { quadletUnitName } from '../quadlet/file-names.ts';

/** The section for muster's options. systemd ignores it. */
export const fleetSection = 'X-Fleet';

/**
 * Returns the values of an option like fleet: a line that begins and ends with a double quote
 * contains several values, any other line is one value. Specifiers are expanded.
 */
export function fleetOptionValues(file: UnitFile, name: string, option: string): string[] {
  return optionValues(file, fleetSection, option)
    .flatMap((line) => (isQuoted(line) ? splitWords(line) : [line]))
    .map((value) => expandSpecifiers(value, name))
    .filter((value) => value !== '');
}

export function lastFleetValue(file: UnitFile, name: string, option: string): string | null {
  return fleetOptionValues(file, name, option).at(-1) ?? null;
}

/** Returns the last value of an `[X-Fleet]` option, unquoted but with specifiers unexpanded. */
export function lastFleetLine(file: UnitFile, option: string): string | null {
  const line = lastOption(file, fleetSection, option)?.replace(/^"([^"]*)"$/, '$1') ?? '';
  return line === '' ? null : line;
}

/** Like `lastFleetValue`, but a time span in quotes, such as `"1min 30s"`, stays one value. */
export function lastUnsplitFleetValue(file: UnitFile, name: string, option: string): string | null {
  const line = option.endsWith('Sec') ? lastFleetLine(file, option) : null;
  return line === null || line.includes('"')
    ? lastFleetValue(file, name, option)
    : expandSpecifiers(line, name) || null;
}

/**
 * Returns the unit names or globs in these options. They contain no spaces, so that a line can list
 * several with or without quotes. The name of a Quadlet file stands for its unit.
 */
export function readUnitListOption(
  file: UnitFile,
  name: string,
  inSection: string,
  options: readonly string[],
): string[] {
  return unique(
    options
      .flatMap((option) => optionValues(file, inSection, option))
      .flatMap((line) => line.split(/[\s"]+/))
      .map((word) => expandSpecifiers(quadletUnitName(word) ?? word, name))
      .filter((word) => word !== ''),
  );
}

function isQuoted(line: string): boolean {
  return line.length > 1 && line.startsWith('"') && line.endsWith('"');
}

/** Splits a text at white space that is not inside double quotes, and removes the quotes. */
export function splitWords(text: string): string[] {
  return (text.match(/(?:"[^"]*"?|[^"\s])+/g) ?? [])
    .map((word) => word.replaceAll('"', ''))
    .filter((word) => word !== '');
}

export function unique(values: readonly string[]): string[] {
  return [...new Set(values)];
}

/** Warns of sections that look like a misspelt `[X-Fleet]`. Their options would have no effect. */
export function misspeltFleetSections(file: UnitFile): string[] {
  // muster itself writes `Confined=` into `[X-Muster]`.
  const written = file.options.filter(({ name }) => name !== 'Confined');
  const sections = unique(written.map(({ section }) => section));
  return firstFewSentences(
    sections.filter(isMisspeltFleetSection),
    (section) => `section [${section}] has no effect: [${fleetSection}] may be meant`,
  );
}

/** Returns whether `[X-Fleet]` may be meant. No section of systemd has a similar name. */
export function isMisspeltFleetSection(section: string): boolean {
  // The comparison is slow, and nearly every file has a `[Service]`.
  if (section === fleetSection || section === 'Service') return false;
  return /^x-?muster$/i.test(section) || closestWordWithin(section, [fleetSection], 2) !== null;
}

/** Warns of `[X-Fleet]` options in other sections, where an appended line easily ends up. */
export function misplacedOptionWarnings({ options }: UnitFile): string[] {
  const misplaced = options.filter(
    ({ section, name, value }) =>
      (/^(?:Check|Route|Proxy|Certificates|Backup|DiskMax)$/.test(name) ||
        (name === 'Ports' && value === 'auto')) &&
      /^(?:Unit|Service|Install|Container)$/.test(section),
  );
  return unique(misplaced.map(({ section, name }) => `${name} in [${section}]`)).map(
    (option) => `${option} has no effect: write it below a line [${fleetSection}]`,
  );
}
