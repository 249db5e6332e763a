import { InvalidArgumentError, Option } from 'commander';
import type { Command } from 'commander';
import { UsageError } from '../../args/errors.ts';
import { collectRepeatedOption, parseProjectName } from '../../args/option-values.ts';
import type { CommandContext } from '../../connection/context.ts';
import { withEnvironmentOptions } from '../../environments/environment-options.ts';
import { withPlanOptions } from '../../projects/project-options.ts';
import type { SyncOptions } from '../../sync/sync-project.ts';

export function defineGitSyncVerb(verb: Command, context: CommandContext): void {
  verb
    .description('apply the commit of a branch or tag, if its unit files are new')
    .argument('<url>', 'the repository, as for git clone')
    .option(
      '--branch <name>',
      'the branch to follow (default: that of the repository)',
      refParser('branch, such as main'),
    )
    .addOption(
      new Option('--tag <name>', 'follow this tag instead')
        .argParser(refParser('tag, such as v1.2'))
        .conflicts('branch'),
    )
    .addOption(
      new Option('--commit <id>', 'stay at this commit instead')
        .argParser(parseCommit)
        .conflicts(['branch', 'tag']),
    )
    .option(
      '--path <directory>',
      'the directory of the unit files (default: the top); repeat it for layers',
      collectRepeatedOption,
    )
    .option('--signed', 'take only a commit that `git verify-commit` accepts')
    .option('--project <name>', 'the project (default: from muster.yaml)', parseProjectName);
  withPlanOptions(withEnvironmentOptions(verb)).action(async (url: string) => {
    if (url === '') throw new UsageError('the URL is empty: name a repository');
    // Other verbs start faster without the modules that run git.
    const { syncProjectFromGit } = await import('../../sync/sync-project.ts');
    await syncProjectFromGit(context, { ...verb.optsWithGlobals<SyncOptions>(), url });
  });
}

/** Validates a branch or tag name. It goes into a git refspec, where `:` and `*` are special. */
function refParser(what: string): (name: string) => string {
  return (name) => {
    if (/^[^\s:*?[\\^~]+$/.test(name)) return name;
    throw new InvalidArgumentError(`It must be the name of one ${what}.`);
  };
}

/** Requires a full commit id, because git servers do not resolve abbreviated ones. */
function parseCommit(id: string): string {
  if (/^(?:[0-9a-f]{40}|[0-9a-f]{64})$/i.test(id)) return id.toLowerCase();
  throw new InvalidArgumentError('It must be the full id of a commit, as git rev-parse prints it.');
}
