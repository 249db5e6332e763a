import type { Command } from 'commander';
import { version } from '@muster/core';
import { versionLine } from '../args/program-name.ts';
import type { Context } from '../connection/context.ts';
import { dataOption, printData } from '../output/print-data.ts';
import type { DataOptions } from '../output/print-data.ts';

export function addVersion(program: Command, { terminal, programName }: Context): void {
  program
    .command('version')
    .description('print the version of this program')
    .addOption(dataOption())
    .action(({ output }: DataOptions) =>
      output === 'text'
        ? terminal.print(versionLine(programName))
        : printData(terminal, output, { version }),
    );
}
