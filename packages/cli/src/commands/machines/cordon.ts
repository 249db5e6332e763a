import type { ApiClient } from '@muster/client';
import type { CordonBody } from '@muster/protocol';
import type { Command } from 'commander';
import { explainOldVersion } from '../../connection/assert-current.ts';
import type { Context } from '../../connection/context.ts';
import { findMachines, machineWords } from '../../connection/find-machine.ts';
import { dataOption, printData } from '../../output/print-data.ts';
import type { DataOptions } from '../../output/print-data.ts';

export function addCordon(program: Command, context: Context): void {
  program
    .command('cordon')
    .description('keep new units away from machines')
    .argument('<machine...>', machineWords)
    .option('--reason <text>', 'a reason for others to see')
    .addOption(dataOption())
    .action((names: string[], options: DataOptions & { reason?: string }, command: Command) => {
      const request = options.reason === undefined ? {} : { reason: options.reason };
      return change(context, command, {
        names,
        options,
        send: (client, machine) => client.cordon(machine, request),
      });
    });
}

export function addUncordon(program: Command, context: Context): void {
  program
    .command('uncordon')
    .description('give machines new units again')
    .argument('<machine...>', machineWords)
    .addOption(dataOption())
    .action((names: string[], options: DataOptions, command: Command) =>
      change(context, command, {
        names,
        options,
        send: (client, machine) => client.uncordon(machine),
      }),
    );
}

async function change(
  { connect, terminal }: Context,
  command: Command,
  {
    names,
    options: { output },
    send,
  }: {
    readonly names: readonly string[];
    readonly options: DataOptions;
    readonly send: (client: ApiClient, machine: string) => Promise<CordonBody>;
  },
): Promise<void> {
  const client = connect(command);
  const hostnames = new Map((await client.machines()).map(({ id, hostname }) => [id, hostname]));
  const results: CordonBody[] = [];
  for (const machine of await findMachines(client, names)) {
    const body = await send(client, machine).catch(explainOldVersion);
    results.push(body);
    const name = hostnames.get(machine) ?? machine;
    if (output === 'text') terminal.print(`${name} ${effectOf(body)}.`);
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
