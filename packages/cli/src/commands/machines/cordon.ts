import type { Command } from 'commander';
import type { ApiClient } from '@muster/client';
import type { CordonBody } from '@muster/protocol';
import { throwUpgradeHint } from '../../connection/api-errors.ts';
import type { CommandContext } from '../../connection/context.ts';
import { findMachines, hostnameResolver, machineArgHelp } from '../../connection/find-machine.ts';
import { textFormatOption, printData } from '../../output/print-data.ts';
import type { OutputOptions } from '../../output/print-data.ts';

export function addCordonCommand(program: Command, context: CommandContext): void {
  program
    .command('cordon')
    .description('keep new units away from machines')
    .argument('<machine...>', machineArgHelp)
    .option('--reason <text>', 'a reason for others to see')
    .addOption(textFormatOption())
    .action((names: string[], options: OutputOptions & { reason?: string }) => {
      const request = options.reason === undefined ? {} : { reason: options.reason };
      return change(context, names, options, (client, machine) => client.cordon(machine, request));
    });
}

export function addUncordonCommand(program: Command, context: CommandContext): void {
  program
    .command('uncordon')
    .description('give machines new units again')
    .argument('<machine...>', machineArgHelp)
    .addOption(textFormatOption())
    .action((names: string[], options: OutputOptions) =>
      change(context, names, options, (client, machine) => client.uncordon(machine)),
    );
}

async function change(
  { connect, terminal }: CommandContext,
  names: readonly string[],
  { output }: OutputOptions,
  send: (client: ApiClient, machine: string) => Promise<CordonBody>,
): Promise<void> {
  const client = connect();
  const nameOf = await hostnameResolver(client);
  const results: CordonBody[] = [];
  for (const machine of await findMachines(client, names)) {
    const body = await send(client, machine).catch(throwUpgradeHint);
    results.push(body);
    if (output === 'text') terminal.print(`${nameOf(machine)} ${effectOf(body)}.`);
    if (!body.isPresent) terminal.printError(`warning: machine ${machine} is not present now`);
  }
  if (output !== 'text') await printData(terminal, output, results);
}

function effectOf({ cordon, isDrainEnded, isRebootEnded }: CordonBody): string {
  if (cordon !== null) return 'takes no new units';
  if (isRebootEnded === true)
    return 'takes new units again, and is not rebooted or checked any more, unless it goes down already';
  return isDrainEnded === true
    ? 'takes new units again, and is not drained any more'
    : 'takes new units again';
}
