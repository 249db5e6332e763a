import type { Command } from 'commander';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { spawnMusterdSetup } from '@muster/cli-base/connection/run-setup';
import { yesOption } from '@muster/cli-base/output/confirm';
import { textFormatOption } from '@muster/cli-base/output/print-data';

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
