import { Option } from 'commander';
import type { Terminal } from './terminal.ts';

export interface OutputOptions {
  readonly output: 'text' | 'json' | 'yaml';
}

/** Creates the option -o. The first of the formats is the default. */
export function outputOption(formats: readonly string[], description = 'output format'): Option {
  return new Option('-o, --output <format>', description).choices(formats).default(formats[0]);
}

/** The option -o of verbs that print text rather than a table. */
export function textFormatOption(): Option {
  return outputOption(['text', 'json', 'yaml']);
}

export async function printData(
  terminal: Terminal,
  format: 'json' | 'yaml',
  value: unknown,
): Promise<void> {
  const text = format === 'json' ? JSON.stringify(value, null, 2) : (await loadYaml())(value);
  terminal.print(text);
}

/** Returns a function that prints each report as one line of JSON or as one YAML list item. */
export async function jsonOrYamlItemPrinter(
  terminal: Terminal,
  format: 'json' | 'yaml',
): Promise<(report: object) => void> {
  const toYaml = format === 'yaml' ? await loadYaml() : null;
  return (report) => terminal.print(toYaml === null ? JSON.stringify(report) : toYaml([report]));
}

/**
 * Loads the YAML library on demand, because it takes a third of the start-up time. The text that
 * the returned function makes does not end in a line break.
 */
async function loadYaml(): Promise<(value: unknown) => string> {
  const { stringify } = await import('yaml');
  return (value) => stringify(value).trimEnd();
}
