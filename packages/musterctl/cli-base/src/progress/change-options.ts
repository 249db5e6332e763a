import type { Command } from 'commander';
import { parseCount } from '../args/option-values.ts';
import type { CommandContext } from '../connection/context.ts';
import { jsonOrYamlItemPrinter, outputOption } from '../output/print-data.ts';
import type { WaitOptions } from './poll-operation.ts';
import {
  fleetctlReporter,
  structuredReporter,
  textReporter,
  unitNameReporter,
} from './unit-reporter.ts';
import type { UnitReporter } from './unit-reporter.ts';

export interface UnitReportOptions {
  readonly output: 'text' | 'json' | 'yaml' | 'name';
  /** The option --replace, which only verbs that accept unit files have. */
  readonly replace?: boolean;
}

/** Adds the option -o to verbs that change units. */
export function withReportFormatOption(command: Command): Command {
  const formats = ['text', 'json', 'yaml', 'name'];
  return command.addOption(outputOption(formats, 'output format; json prints one object per line'));
}

export async function createUnitReporter(
  { terminal, programName }: Pick<CommandContext, 'terminal' | 'programName'>,
  { output, replace = false }: UnitReportOptions,
): Promise<UnitReporter> {
  const text = (programName === 'fleetctl' ? fleetctlReporter : textReporter)(terminal, replace);
  if (output === 'text') return text;
  if (output === 'name') return unitNameReporter(terminal, text);
  return structuredReporter(await jsonOrYamlItemPrinter(terminal, output));
}

export interface UnitWaitOptions extends UnitReportOptions, WaitOptions {
  /** The timeout for waiting, in attempts of 2 seconds each, as in fleetctl. 0 means no timeout. */
  readonly blockAttempts: number;
}

/** The length of one attempt of fleetctl's --block-attempts. */
const attemptMs = 2000;

/** Adds the options of all commands that wait. */
export function withUnitWaitOptions(command: Command): Command {
  return withReportFormatOption(command)
    .option('--no-block', 'do not wait for the result')
    .option(
      '--block-attempts <n>',
      'wait at most n times 2 seconds; 0 means no limit',
      parseCount,
      0,
    );
}

/** Returns how long to wait in total; null means without limit. */
export function waitTimeoutMs({
  blockAttempts = 0,
  timeout,
}: WaitOptions & { readonly blockAttempts?: number }): number | null {
  const limits = [
    ...(blockAttempts > 0 ? [blockAttempts * attemptMs] : []),
    ...(timeout === undefined ? [] : [timeout * 1000]),
  ];
  return limits.length === 0 ? null : Math.min(...limits);
}
