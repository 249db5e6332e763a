import type { Command } from 'commander';
import { escapeControls } from '@muster/core/text/printable';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import { parseProjectName } from '@muster/cli-base/args/option-values';
import { assertFreshResponse } from '@muster/cli-base/connection/api-errors';
import type { CommandContext } from '@muster/cli-base/connection/context';

export function defineUnfollowVerb(verb: Command, context: CommandContext): void {
  verb
    .description('tell the cluster that a project no longer follows git')
    .argument('<project>', 'name of a project', parseProjectName)
    .option('--force', 'do it although the timer of its sync still runs')
    .action((project: string, { force = false }: { force?: boolean }) =>
      unfollow(context, project, force),
    );
}

async function unfollow(context: CommandContext, project: string, force: boolean): Promise<void> {
  const { terminal, programName } = context;
  const client = context.connect();
  const { follows } = await client.rollout(project);
  assertFreshResponse(context);
  if (follows === undefined) return terminal.print(`Project ${project} follows no repository.`);
  if (follows.stopped === undefined && !force) {
    throw new CommandFailedError(
      `${follows.unit} still syncs ${project}. First remove it and its timer, or run: ${programName} stop ${follows.timers.join(' ')}`,
    );
  }
  await client.removeProjectSource(project);
  terminal.print(
    escapeControls(`Project ${project} no longer follows ${follows.ref}. Its units run on.`),
  );
}
