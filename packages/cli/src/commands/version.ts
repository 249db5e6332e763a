import type { Command } from 'commander';
import { version } from '@muster/core';
import { versionLine } from '../args/program-name.ts';
import type { CommandContext } from '../connection/context.ts';
import { textFormatOption, printData } from '../output/print-data.ts';
import type { OutputOptions } from '../output/print-data.ts';

export function addVersionCommand(
  program: Command,
  { terminal, programName }: CommandContext,
): void {
  program
    .command('version')
    .description('print the version of this program')
    .addOption(textFormatOption())
    .action(({ output }: OutputOptions) =>
      output === 'text'
        ? terminal.print(versionLine(programName))
        : printData(terminal, output, { version }),
    );
}
