import { unitNameOf } from '@muster/project-files/directory/file-names';
import type { Command } from 'commander';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { textFormatOption, printData } from '@muster/cli-base/output/print-data';
import type { OutputOptions } from '@muster/cli-base/output/print-data';
import { fetchUnitOrTemplate } from '../../units/group-names.ts';

export function defineCatVerb(verb: Command, context: CommandContext): void {
  const { connect, terminal, programName } = context;
  verb
    .description('print the unit file that the cluster has')
    .argument('<unit>', 'name of a unit or template')
    .addOption(textFormatOption())
    .action(async (argument: string, { output }: OutputOptions) => {
      const fullName = unitNameOf(argument);
      const typed = programName === 'fleetctl' ? fullName : argument;
      const unit = await fetchUnitOrTemplate(connect(), typed);
      if (unit === null) throw new CommandFailedError(`Unit ${fullName} not found`);
      const { name, hash, options } = unit;
      if (unit.file === null) {
        throw new CommandFailedError(`the content of unit ${name} is missing in etcd`);
      }
      if (output === 'text') return terminal.write(Buffer.from(unit.file));
      return printData(terminal, output, { name, hash, options });
    });
}
