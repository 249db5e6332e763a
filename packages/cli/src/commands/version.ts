import type { Command } from 'commander';
import { version } from '@muster/core';
import { versionLine } from '../args/program-name.ts';
import type { Context } from '../connection/context.ts';
import { formatOption, printData } from '../output/print-data.ts';
import type { OutputOptions } from '../output/print-data.ts';

export function addVersionCommand(program: Command, { terminal, programName }: Context): void {
  program
    .command('version')
    .description('print the version of this program')
    .addOption(formatOption())
    .action(({ output }: OutputOptions) =>
      output === 'text'
        ? terminal.print(versionLine(programName))
        : printData(terminal, output, { version }),
    );
}
