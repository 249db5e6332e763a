import { Option } from 'commander';
import type { Command } from 'commander';
import type { Context } from '../connection/context.ts';
import { dataReporter, nameReporter } from './data-reporter.ts';
import { fleetctlReporter } from './fleetctl-reporter.ts';
import { reportPrinter } from '../output/print-data.ts';
import { textReporter } from './text-reporter.ts';
import type { UnitReporter } from './unit-reporter.ts';

export interface ReportOptions {
  readonly output: 'text' | 'json' | 'yaml' | 'name';
  /** The option --replace, which only verbs that accept unit files have. */
  readonly replace?: boolean;
}

/** Adds the option -o to verbs that change units. */
export function withReportOption(command: Command): Command {
  return command.addOption(
    new Option('-o, --output <format>', 'output format; json prints one object per line')
      .choices(['text', 'json', 'yaml', 'name'])
      .default('text'),
  );
}

export async function openReporter(
  { terminal, programName }: Pick<Context, 'terminal' | 'programName'>,
  { output, replace = false }: ReportOptions,
): Promise<UnitReporter> {
  const text =
    programName === 'fleetctl'
      ? fleetctlReporter(terminal, replace)
      : textReporter(terminal, replace);
  if (output === 'text') return text;
  if (output === 'name') return nameReporter(terminal, text);
  return dataReporter(await reportPrinter(terminal, output));
}
