import type { Command } from 'commander';
import { OperationError } from '../../args/errors.ts';
import type { Context } from '../../connection/context.ts';
import { unitNameOf } from '../../directory/file-names.ts';
import { formatOption, printData } from '../../output/print-data.ts';
import type { OutputOptions } from '../../output/print-data.ts';

export function addCatCommand(program: Command, { connect, terminal }: Context): void {
  program
    .command('cat')
    .description('print the unit file that the cluster has')
    .argument('<unit>', 'name of a unit')
    .addOption(formatOption())
    .action(async (argument: string, { output }: OutputOptions) => {
      const name = unitNameOf(argument);
      const unit = await connect().unit(name);
      if (unit === null) throw new OperationError(`Unit ${name} not found`);
      if (unit.file === null) {
        throw new OperationError(`the content of unit ${name} is missing in the store`);
      }
      if (output === 'text') return terminal.write(Buffer.from(unit.file));
      const { hash, options } = unit;
      return printData(terminal, output, { name, hash, options });
    });
}
