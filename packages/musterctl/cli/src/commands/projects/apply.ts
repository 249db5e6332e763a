import { Option } from 'commander';
import type { Command } from 'commander';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { applyDirectories } from '@muster/deploy/projects/apply-directories';
import { withApplyOptions, withDirectoryArguments } from '@muster/deploy/projects/project-options';
import type { ApplyOptions } from '@muster/deploy/projects/project-options';

export function defineApplyVerb(verb: Command, context: CommandContext): void {
  withApplyOptions(withDirectoryArguments(verb))
    .description('make the cluster run what a directory says')
    .addOption(
      new Option('--atomic', 'roll back the whole revision if a unit fails').conflicts('block'),
    )
    .action((directories: string[], options: ApplyOptions) =>
      applyDirectories(context, directories, options),
    );
}
