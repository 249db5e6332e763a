import type { Command } from 'commander';
import type { MachinesDeclaredLostBody } from '@muster/protocol/bodies';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import { assertFreshResponse } from '@muster/cli-base/connection/api-errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { findAbsentMachines, machineArgHelp } from '@muster/cli-base/connection/find-machine';
import { brakeStatusLines, lostMachineUnitLines } from '@muster/cli-base/output/absent-lines';
import { confirm, yesOption } from '@muster/cli-base/output/confirm';
import type { ConfirmOptions } from '@muster/cli-base/output/confirm';
import { withHostNames } from '@muster/cli-base/output/machine-label';
import { textFormatOption, printData } from '@muster/cli-base/output/print-data';
import type { OutputOptions } from '@muster/cli-base/output/print-data';

type Options = ConfirmOptions & OutputOptions;

export function defineBrakeVerb(brake: Command, context: CommandContext): void {
  brake.description('show or end the failover pause, which begins when many machines vanish');
  brake
    .command('show', { isDefault: true })
    .description('show whether failover is paused, and which units are held back')
    .addOption(textFormatOption())
    .action(async () => {
      const body = await context.connect().brake();
      await context.printResult(body, () => brakeStatusLines(body, body.absent));
      assertFreshResponse(context);
    });
  brake
    .command('release')
    .description('declare unreachable machines lost, so that their units start elsewhere')
    .argument('[machine...]', `${machineArgHelp} (default: all that are held back)`)
    .addOption(yesOption())
    .addOption(textFormatOption())
    .action((names: string[], options: Options) => release(context, names, options));
}

async function release(context: CommandContext, names: string[], options: Options): Promise<void> {
  const { terminal } = context;
  const client = context.connect();
  const { absent } = await client.brake();
  const held = absent.filter(({ isHeldBack }) => isHeldBack).map(({ id }) => id);
  const machines = names.length === 0 ? held : await findAbsentMachines(client, names);
  if (machines.length === 0)
    return context.printResult([], 'No unit is held back by a failover pause.');
  await printUnitsOfLostMachines(context, machines);
  await confirm(terminal, options, 'Place these units elsewhere?');
  const results = (await client.acceptLosses(machines)).machines;
  const refused = results.filter(({ result }) => result !== 'accepted');
  if (options.output !== 'text') await printData(terminal, options.output, results);
  else
    for (const each of results) {
      if (each.result === 'accepted')
        terminal.print(`Machine ${withHostNames(each.machine)} is accepted as lost.`);
      else terminal.printError(refusalText(each));
    }
  if (refused.length > 0) {
    throw new CommandFailedError(`${refused.length} of ${results.length} machines are not lost`);
  }
}

function refusalText({ machine, result }: MachinesDeclaredLostBody['machines'][number]): string {
  const why = result === 'present' ? 'it is there' : 'nothing is assigned to it';
  return `Machine ${withHostNames(machine)} is not lost: ${why}.`;
}

/** Prints the units of the machines before the user is asked to confirm. */
export async function printUnitsOfLostMachines(
  { connect, printMessage }: CommandContext,
  machines: readonly string[],
): Promise<void> {
  const units = await connect().units();
  for (const id of machines) {
    const held = units.filter((unit) =>
      unit.machines.some(({ machine, role }) => machine === id && role === 'holder'),
    );
    printMessage(...lostMachineUnitLines(id, held));
  }
}
