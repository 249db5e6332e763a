import type { Command } from 'commander';
import type { Context } from '../../connection/context.ts';
import { applyProject } from '../../projects/apply-project.ts';
import { directoryChange } from '../../projects/directory-change.ts';
import { withApplyOptions, withDirectories } from '../../projects/project-options.ts';
import type { ApplyOptions } from '../../projects/project-options.ts';

export function addApply(program: Command, context: Context): void {
  withApplyOptions(withDirectories(program.command('apply')))
    .description('make the cluster run what a directory says')
    .action(async (directories: string[], options: ApplyOptions) => {
      const change = await directoryChange(context, directories, options);
      await applyProject(context, change, options);
    });
}
