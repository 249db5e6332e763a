import { Option } from 'commander';
import type { Command } from 'commander';
import { unitNameOf } from '@muster/project-files/directory/file-names';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { machineArgHelp } from '@muster/cli-base/connection/find-machine';
import { runInUnit } from './run.ts';
import type { RunOptions } from './run.ts';

export function defineExecVerb(verb: Command, context: CommandContext): void {
  verb
    .description("run a command inside a unit's running container")
    .argument('<unit>', 'name of a unit or template')
    .argument('[command...]', 'a program and its arguments (default: sh)')
    .option('--machine <machine>', `use the instance on this machine: ${machineArgHelp}`)
    .option('-T, --no-tty', 'give the command no terminal')
    // Docker's users type these, and get what they ask for anyway.
    .addOption(new Option('-i').hideHelp())
    .addOption(new Option('-t').hideHelp())
    .action(async (argument: string, words: string[]) => {
      const options = { ...verb.optsWithGlobals<RunOptions>(), inContainer: true };
      await runInUnit(context, unitNameOf(argument), words.length > 0 ? words : ['sh'], options);
    });
}
