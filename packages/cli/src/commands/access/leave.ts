import type { Command } from 'commander';
import type { Context } from '../../connection/context.ts';
import { runSetup } from '../../connection/run-setup.ts';
import { yesOption } from '../../output/confirm.ts';

export function addLeaveCommand(program: Command, context: Context): void {
  program
    .command('leave')
    .description('move the units of this machine away, and take it out of its cluster')
    .option('--force', 'leave even if the cluster does not answer, or units cannot move')
    .addOption(yesOption())
    .action(({ force = false }: { readonly force?: boolean }, command: Command) =>
      runSetup(context, command, { verb: 'leave', isForced: force }),
    );
}
