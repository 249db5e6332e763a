import type { Command } from 'commander';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { applyDirectories } from '@muster/deploy/projects/apply-directories';
import {
  withApplyOptions,
  withAtomicOptions,
  withDirectoryArguments,
} from '@muster/deploy/projects/project-options';
import type { ApplyOptions } from '@muster/deploy/projects/project-options';

export function defineApplyVerb(verb: Command, context: CommandContext): void {
  withAtomicOptions(withApplyOptions(withDirectoryArguments(verb)))
    .description('make the cluster run what a directory says')
    .action((directories: string[], options: ApplyOptions) =>
      applyDirectories(context, directories, options),
    );
}
