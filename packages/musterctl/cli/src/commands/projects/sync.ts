import { InvalidArgumentError, Option } from 'commander';
import type { Command } from 'commander';
import { UsageError } from '@muster/cli-base/args/errors';
import { parseProjectName } from '@muster/cli-base/args/option-values';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { withEnvironmentOptions } from '@muster/artifacts/environments/environment-options';
import { withPlanOptions } from '@muster/deploy/projects/project-options';
import { withSyncOptions } from '@muster/deploy/sync/sync-options';
import type { SyncOptions } from '@muster/deploy/sync/sync-project';

export function defineGitSyncVerb(verb: Command, context: CommandContext): void {
  withSyncOptions(verb)
    .description('apply the commit of a branch or tag, if its unit files are new')
    .argument('<url>', 'the repository, as for git clone')
    .addOption(
      new Option('--commit <id>', 'stay at this commit instead of following a branch')
        .argParser(parseCommit)
        .conflicts(['branch', 'tag']),
    )
    .option('--token-file <file>', 'log in over https with the token in this file')
    .option('--signed', 'take only a commit that `git verify-commit` accepts')
    .option('--project <name>', 'the project (default: from muster.yaml)', parseProjectName);
  withPlanOptions(withEnvironmentOptions(verb)).action(async (url: string) => {
    if (url === '') throw new UsageError('the URL is empty: name a repository');
    // Other verbs start faster without the modules that run git.
    const { syncProjectFromGit } = await import('@muster/deploy/sync/sync-project');
    await syncProjectFromGit(context, { ...verb.optsWithGlobals<SyncOptions>(), url });
  });
}

/** Requires a full commit id, because git servers do not resolve abbreviated ones. */
function parseCommit(id: string): string {
  if (/^(?:[0-9a-f]{40}|[0-9a-f]{64})$/i.test(id)) return id.toLowerCase();
  throw new InvalidArgumentError('It must be the full id of a commit, as git rev-parse prints it.');
}
