import type { Command } from 'commander';
import type { CommandContext } from '../../connection/context.ts';
import { spawnMusterdSetup } from '../../connection/run-setup.ts';
import { yesOption } from '../../output/confirm.ts';
import { textFormatOption } from '../../output/print-data.ts';

export function defineSetAddressVerb(verb: Command, context: CommandContext): void {
  verb
    .addOption(textFormatOption())
    .description('tell the cluster that this server has another IP address')
    .argument('[ip]', 'the new address (default: that of the default route)')
    .addOption(yesOption())
    .action((address: string | undefined) =>
      spawnMusterdSetup(context, verb, {
        verb: 'set-address',
        ...(address !== undefined && { address }),
      }),
    );
}
