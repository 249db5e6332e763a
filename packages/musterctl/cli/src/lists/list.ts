import { Option } from 'commander';
import type { Command } from 'commander';
import { CommandFailedError, UsageError } from '@muster/cli-base/args/errors';
import type { ProgramName } from '@muster/cli-base/args/program-name';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { outputOption, printData } from '@muster/cli-base/output/print-data';
import { formatTabTable } from '@muster/cli-base/output/tab-table';
import { cellText, formatTable } from '@muster/cli-base/output/table';
import type { TableCell } from '@muster/cli-base/output/table';

type OutputFormat = 'table' | 'wide' | 'json' | 'yaml' | 'name';

export interface ListOptions {
  readonly output: OutputFormat;
  /** Whether the table has a header. */
  readonly legend: boolean;
  /** Whether ids and hashes are shown in full. */
  readonly full?: boolean;
  /** The columns, separated by commas. If absent, the output format decides. */
  readonly fields?: string;
}

/** The columns of a list. Their names are the possible values of --fields. */
export interface Columns<T> {
  readonly cells: Readonly<Record<string, (item: T) => TableCell>>;
  readonly normal: readonly string[];
  readonly wide: readonly string[];
  readonly nameOf: (item: T) => string;
  /** The titles that differ from the column's name. */
  readonly titles?: Readonly<Record<string, string>>;
}

/** The option --fields, with its possible values for shell completion. */
export class FieldsOption extends Option {
  readonly fields: readonly string[];

  constructor(fields: readonly string[]) {
    super('--fields <names>', 'columns of the table, separated by commas');
    this.fields = fields;
  }
}

/** Adds the options that all lists have. @param fields - the names of the columns */
export function withListOptions(command: Command, fields: readonly string[]): Command {
  return command
    .addOption(outputOption(['table', 'wide', 'json', 'yaml', 'name']))
    .addOption(new FieldsOption(fields))
    .option('-l, --full', 'do not shorten machine ids and hashes')
    .option('--no-legend', 'do not print the header');
}

/**
 * Returns the names of the columns to print.
 * @throws {UsageError} for an unknown name; for fleetctl a CommandFailedError, which gives status 1
 */
export function chooseColumns<T>(
  columns: Columns<T>,
  options: ListOptions,
  programName: ProgramName,
): readonly string[] {
  if (options.fields === undefined) {
    return options.output === 'wide' ? columns.wide : columns.normal;
  }
  const chosen = options.fields.split(',');
  const invalid = chosen.find((name) => !Object.hasOwn(columns.cells, name));
  if (invalid === undefined) return chosen;
  if (programName === 'fleetctl') {
    throw new CommandFailedError(
      options.fields === ''
        ? 'Must define output format'
        : `Invalid key in output format: ${JSON.stringify(invalid)}`,
    );
  }
  const known = Object.keys(columns.cells).sort().join(', ');
  throw new UsageError(`unknown field "${invalid}" in --fields; known are ${known}`);
}

/** Prints a list in the chosen output format. For JSON and YAML, the items are not changed. */
export async function printList<T>(
  { terminal, programName }: Pick<CommandContext, 'terminal' | 'programName'>,
  columns: Columns<T>,
  options: ListOptions,
  items: readonly T[],
): Promise<void> {
  const { output } = options;
  if (output === 'json' || output === 'yaml') return printData(terminal, output, items);
  const print = (lines: readonly string[]): void => {
    if (lines.length > 0) terminal.print(lines.join('\n'));
  };
  if (output === 'name') return print([...new Set(items.map(columns.nameOf))]);
  const { header, rows } = tableLines({ terminal, programName }, columns, options, items);
  print([...header, ...rows]);
}

/** Returns the lines of the table. The header has one line, or none. */
export function tableLines<T>(
  { terminal, programName }: Pick<CommandContext, 'terminal' | 'programName'>,
  columns: Columns<T>,
  options: ListOptions,
  items: readonly T[],
): { header: readonly string[]; rows: readonly string[] } {
  const chosen = chooseColumns(columns, options, programName);
  const cells = chosen.flatMap((name) => columns.cells[name] ?? []);
  const rows = items.map((item) => cells.map((cell) => cell(item)));
  const titles = chosen.map(
    (name) => columns.titles?.[name] ?? name.toUpperCase().replaceAll('-', ' '),
  );
  const header = options.legend ? [titles] : [];
  const all = [...header, ...rows];
  const lines =
    programName === 'fleetctl'
      ? formatTabTable(all.map((row) => row.map(cellText)))
      : formatTable(null, all, terminal.hasColour);
  return { header: lines.slice(0, header.length), rows: lines.slice(header.length) };
}
