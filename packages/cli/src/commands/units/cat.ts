import type { Command } from 'commander';
import type { Context } from '../../connection/context.ts';
import { OperationError } from '../../args/errors.ts';
import { dataOption, printData } from '../../output/print-data.ts';
import type { DataOptions } from '../../output/print-data.ts';
import { unitNameOf } from '../../directory/file-names.ts';

export function addCat(program: Command, { connect, terminal }: Context): void {
  program
    .command('cat')
    .description('print the unit file that the cluster has')
    .argument('<unit>', 'name of a unit')
    .addOption(dataOption())
    .action(async (argument: string, { output }: DataOptions) => {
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
