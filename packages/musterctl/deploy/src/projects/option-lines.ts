import { escapeControls } from '@muster/core/text/printable';
import {
  commonPrefixLength,
  excerptAroundDifference,
  shorten,
} from '@muster/cli-base/output/plain-text';
import { formatLocation } from './located-plan.ts';
import type { OptionChangeWithLine } from './located-plan.ts';

/** A change up to this many characters is shown on one line, as `old -> new`. */
const shortChange = 50;
const valueWidth = 70;
const mostValues = 5;

/**
 * Formats an option change as `[Service] MemoryMax=1G -> 2G`. Long or multiple values get one line
 * for each removed (`-`) or added (`+`) value.
 */
export function optionChangeLines(
  option: OptionChangeWithLine,
  { isFull, isRestarted }: { readonly isFull: boolean; readonly isRestarted: boolean },
): string[] {
  const name = shorten(`[${option.section}] ${option.name}=`, isFull ? Infinity : valueWidth);
  const notes = [
    formatLocation(option),
    isRestarted && !option.needsRestart ? 'needs no restart' : null,
  ]
    .filter((note) => note !== null)
    .join(', ');
  const end = notes === '' ? '' : `  (${notes})`;
  const { gone, come } = diffOptionValues(
    option.before.map(escapeControls),
    option.after.map(escapeControls),
  );
  if (gone.length + come.length === 0) return [`${name} has moved within the file${end}`];
  if (withoutSecretHashes(gone) === withoutSecretHashes(come)) {
    const changed = come.filter((value, i) => value !== gone[i]);
    return changed.map(
      (value) => `${secretPurpose(option.section, value)} changes; the value is secret${end}`,
    );
  }
  if (gone.length <= 1 && come.length <= 1) {
    const line = `${name}${changeText(gone[0], come[0])}`;
    if (line.length <= shortChange) return [`${line}${end}`];
  }
  const valueLines = (sign: string, values: string[], others: string[]): string[] => {
    if (isFull) return values.map((value) => `  ${sign} ${value}`);
    const shown = values
      .slice(0, mostValues)
      .map((value, i) => excerptAroundDifference(value, others[i] ?? '', valueWidth));
    if (values.length > mostValues) shown.push(`… and ${values.length - mostValues} more`);
    return shown.map((value) => `  ${sign} ${value}`);
  };
  return [`${name}${end}`, ...valueLines('-', gone, come), ...valueLines('+', come, gone)];
}

/** The name of a Compose project's secret ends with a hash of its value. */
function withoutSecretHashes(values: readonly string[]): string {
  return values.join('\n').replace(/(?<=\.compose-)[0-9a-f]{12}\b/g, 'HASH');
}

/** Most variables of a service share one secret, so the plan cannot tell which of them changes. */
function secretPurpose(section: string, value: string): string {
  if (section === 'Service') return 'a variable in the command or health check';
  return /,target=([^,]+)/.exec(value)?.[1] ?? 'a variable from .env, env_file or the shell';
}

function changeText(gone: string | undefined, come: string | undefined): string {
  if (gone === undefined) return `${come} is added`;
  return come === undefined ? `${gone} is removed` : `${gone} -> ${come}`;
}

/** Strips the common prefix and suffix of two lists. Equal values in between stay, for order. */
export function diffOptionValues(
  before: readonly string[],
  after: readonly string[],
): { start: number; gone: string[]; come: string[] } {
  const start = commonPrefixLength(before, after);
  const end = commonPrefixLength(before.slice(start).reverse(), after.slice(start).reverse());
  const middle = (values: readonly string[]): string[] =>
    values.slice(start, values.length - end).map((value) => (value === '' ? '(empty)' : value));
  return { start, gone: middle(before), come: middle(after) };
}
