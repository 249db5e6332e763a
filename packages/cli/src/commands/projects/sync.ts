import { InvalidArgumentError } from 'commander';
import type { Command } from 'commander';
import { UsageError } from '../../args/errors.ts';
import type { Context } from '../../connection/context.ts';
import { collect } from '../../connection/find-machine.ts';
import { parseProject, withPlanOptions } from '../../projects/project-options.ts';
import type { SyncOptions } from '../../sync/sync-project.ts';

export function addSync(program: Command, context: Context): void {
  const sync = program
    .command('sync')
    .description('apply the last commit of a branch, if its unit files are new')
    .argument('<url>', 'the repository, as for git clone')
    .option(
      '--branch <name>',
      'the branch to follow (default: that of the repository)',
      parseBranch,
    )
    .option(
      '--path <directory>',
      'the directory of the unit files (default: the top); repeat it for layers',
      collect,
    )
    .option('--signed', 'take only a commit that `git verify-commit` accepts')
    .option('--project <name>', 'the project (default: from muster.yaml)', parseProject);
  withPlanOptions(sync).action(async (url: string, _: unknown, command: Command) => {
    if (url === '') throw new UsageError('the URL is empty: name a repository');
    // Other verbs start faster without the modules that run git.
    const { syncProject } = await import('../../sync/sync-project.ts');
    await syncProject(context, context.connect(), {
      ...command.optsWithGlobals<SyncOptions>(),
      url,
    });
  });
}

/** The name becomes a part of a refspec, in which `:` and `*` have a meaning. */
function parseBranch(name: string): string {
  if (/^[^\s:*?[\\^~]+$/.test(name)) return name;
  throw new InvalidArgumentError('It must be the name of one branch, such as main.');
}
