import type { Command } from 'commander';
import { version } from '@muster/core';
import { versionLine } from '../args/program-name.ts';
import type { CommandContext } from '../connection/context.ts';
import { textFormatOption } from '../output/print-data.ts';

export function defineVersionVerb(verb: Command, context: CommandContext): void {
  verb
    .description('print the version of this program')
    .addOption(textFormatOption())
    .action(() => context.printResult({ version }, versionLine(context.programName)));
}
