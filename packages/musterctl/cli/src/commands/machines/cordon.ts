import type { Command } from 'commander';
import type { CordonBody } from '@muster/protocol/bodies';
import type { CommandContext } from '@muster/cli-base/connection/context';
import {
  findMachines,
  hostnameResolver,
  machineArgHelp,
} from '@muster/cli-base/connection/find-machine';
import { textFormatOption } from '@muster/cli-base/output/print-data';

export function defineCordonVerb(verb: Command, context: CommandContext): void {
  verb
    .description('keep new units away from machines')
    .argument('<machine...>', machineArgHelp)
    .option('--reason <text>', 'a reason for others to see')
    .addOption(textFormatOption())
    .action((names: string[], { reason }: { reason?: string }) => {
      const request = reason === undefined ? {} : { reason };
      return change(context, names, (id) => context.connect().cordon(id, request));
    });
}

export function defineUncordonVerb(verb: Command, context: CommandContext): void {
  verb
    .description('give machines new units again')
    .argument('<machine...>', machineArgHelp)
    .addOption(textFormatOption())
    .action((names: string[]) => change(context, names, (id) => context.connect().uncordon(id)));
}

async function change(
  { connect, terminal, printText, printResult }: CommandContext,
  names: readonly string[],
  send: (machine: string) => Promise<CordonBody>,
): Promise<void> {
  const client = connect();
  const nameOf = await hostnameResolver(client);
  const results: CordonBody[] = [];
  for (const machine of await findMachines(client, names)) {
    const body = await send(machine);
    results.push(body);
    printText(`${nameOf(machine)} ${effectOf(body)}.`);
    if (!body.isPresent) terminal.printError(`warning: machine ${machine} is not present now`);
  }
  await printResult(results);
}

function effectOf({ cordon, isDrainEnded, isRebootEnded }: CordonBody): string {
  if (cordon !== null) return 'takes no new units';
  if (isRebootEnded === true)
    return 'takes new units again, and is not rebooted or checked any more, unless it goes down already';
  return isDrainEnded === true
    ? 'takes new units again, and is not drained any more'
    : 'takes new units again';
}
