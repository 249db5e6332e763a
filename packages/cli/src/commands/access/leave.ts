import type { Command } from 'commander';
import type { CommandContext } from '../../connection/context.ts';
import { spawnMusterdSetup } from '../../connection/run-setup.ts';
import { yesOption } from '../../output/confirm.ts';

export function addLeaveCommand(program: Command, context: CommandContext): void {
  program
    .command('leave')
    .description('move the units of this machine away, and take it out of its cluster')
    .option('--force', 'leave even if the cluster does not respond, or units cannot move')
    .addOption(yesOption())
    .action(({ force = false }: { readonly force?: boolean }, command: Command) =>
      spawnMusterdSetup(context, command, { verb: 'leave', isForced: force }),
    );
}
