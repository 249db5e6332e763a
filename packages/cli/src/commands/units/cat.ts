import { unitNameOf } from '@muster/project-files';
import type { Command } from 'commander';
import { CommandFailedError } from '../../args/errors.ts';
import type { CommandContext } from '../../connection/context.ts';
import { textFormatOption, printData } from '../../output/print-data.ts';
import type { OutputOptions } from '../../output/print-data.ts';

export function defineCatVerb(verb: Command, { connect, terminal }: CommandContext): void {
  verb
    .description('print the unit file that the cluster has')
    .argument('<unit>', 'name of a unit')
    .addOption(textFormatOption())
    .action(async (argument: string, { output }: OutputOptions) => {
      const name = unitNameOf(argument);
      const unit = await connect().unit(name);
      if (unit === null) throw new CommandFailedError(`Unit ${name} not found`);
      if (unit.file === null) {
        throw new CommandFailedError(`the content of unit ${name} is missing in the store`);
      }
      if (output === 'text') return terminal.write(Buffer.from(unit.file));
      const { hash, options } = unit;
      return printData(terminal, output, { name, hash, options });
    });
}
