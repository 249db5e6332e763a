import { firstFewSentences } from '../text/first-few.ts';
import type { UnitFile, UnitOption } from '../unit-file/parser.ts';
import { fleetSection } from '../options/option-values.ts';

/** Warns of text that looks right but is read differently: invisible characters and comments. */
export function misreadText(file: UnitFile): string[] {
  const suspects = file.options.filter(({ name }) => !texts.has(name));
  return [
    ...firstFewSentences(
      suspects.filter(({ value }) => invisible.test(value)),
      ({ section, name, value }) =>
        `${name} in [${section}] contains the invisible character ${codeOf(value)}, which is not a space`,
    ),
    ...firstFewSentences(
      suspects.filter(hasComment),
      ({ section, name }) =>
        `${name} in [${section}] contains a "#", which begins no comment here: put comments on a line of their own`,
    ),
  ];
}

/** The free-text options, in which any character is fine. */
const texts: ReadonlySet<string> = new Set(['Description', 'Documentation']);

/**
 * No-break and zero-width spaces. They get into files with text that was copied from a web page.
 */
const invisible = /[\u00A0\u2007\u200B\u202F\u2060\uFEFF]/;

function codeOf(value: string): string {
  const code = (invisible.exec(value)?.[0] ?? '').charCodeAt(0);
  return `U+${code.toString(16).toUpperCase().padStart(4, '0')}`;
}

/**
 * Returns whether the value contains a comment: a `#` that is a word of its own. Only some options
 * accept such a value. For all others systemd reports an error itself.
 */
function hasComment({ section, name, value }: UnitOption): boolean {
  if (section !== fleetSection && !name.startsWith('Exec')) return false;
  return value.includes('#') && /\s#(?:\s|$)/.test(value.replace(/"[^"]*"|'[^']*'/g, '""'));
}
