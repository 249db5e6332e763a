import type { Command } from 'commander';
import { version } from '@muster/core/runtime/version';
import { versionLine } from '@muster/cli-base/args/program-name';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { textFormatOption } from '@muster/cli-base/output/print-data';

export function defineVersionVerb(verb: Command, context: CommandContext): void {
  verb
    .description('print the version of this program')
    .addOption(textFormatOption())
    .action(() => context.printResult({ version }, versionLine(context.programName)));
}
