import { Option } from 'commander';
import type { Command } from 'commander';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { applyDirectories } from '../../projects/apply-directories.ts';
import { withApplyOptions, withDirectoryArguments } from '../../projects/project-options.ts';
import type { ApplyOptions } from '../../projects/project-options.ts';

export function defineApplyVerb(verb: Command, context: CommandContext): void {
  withApplyOptions(withDirectoryArguments(verb))
    .description('make the cluster run what a directory says')
    .addOption(new Option('--atomic', 'undo the whole revision if a unit fails').conflicts('block'))
    .action((directories: string[], options: ApplyOptions) =>
      applyDirectories(context, directories, options),
    );
}
