import type { Command } from 'commander';
import { emptyStartCommand } from '@muster/core/data/kept-data';
import type { MachineForgottenBody, MachineBody } from '@muster/protocol/bodies';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { findAbsentMachines, machineArgHelp } from '@muster/cli-base/connection/find-machine';
import { confirm, yesOption } from '@muster/cli-base/output/confirm';
import type { ConfirmOptions } from '@muster/cli-base/output/confirm';
import { foldInstanceNames } from '@muster/cli-base/output/fold-names';
import { withHostNames } from '@muster/cli-base/output/machine-label';
import { textFormatOption } from '@muster/cli-base/output/print-data';
import { printUnitsOfLostMachines } from './brake.ts';

export function defineMachineVerb(machine: Command, context: CommandContext): void {
  machine.description('manage the records of machines');
  machine
    .command('forget')
    .description('remove the records, certificates and votes of machines that are lost for good')
    .argument('<machine...>', machineArgHelp)
    .addOption(yesOption())
    .addOption(textFormatOption())
    .action((names: string[], options: ConfirmOptions) => forget(context, names, options));
}

async function forget(
  context: CommandContext,
  names: readonly string[],
  options: ConfirmOptions,
): Promise<void> {
  const { terminal, printMessage, printText, printResult } = context;
  const client = context.connect();
  const machines = await findAbsentMachines(client, names);
  const [all, pins] = await Promise.all([client.allMachines(), client.pins()]);
  const present = all.machines.find(({ id }) => machines.includes(id));
  if (present !== undefined) throw new CommandFailedError(withHostNames(refusalText(present)));
  const known = machines.filter((id) => all.absent.some((absent) => absent.id === id));
  await printUnitsOfLostMachines(context, known);
  const pinned = pins.filter(({ machine }) => machines.includes(machine)).map(({ unit }) => unit);
  const backups = (await client.dataBackups()).filter(({ unit }) => pinned.includes(unit));
  for (const { unit } of backups)
    printMessage(`${unit} has its data there, and will wait for: musterctl data restore ${unit}`);
  const covered = backups.flatMap(({ units }) => units);
  const unsaved = pins.flatMap(({ unit, needsRestore }) =>
    needsRestore && pinned.includes(unit) && !covered.includes(unit) ? unit : [],
  );
  if (unsaved.length > 0)
    printMessage(
      `These units have no backup, and will wait for their data, or for "${emptyStartCommand('UNIT')}": ${foldInstanceNames(unsaved).join(', ')}`,
    );
  const existing = new Set((await client.units()).map(({ name }) => name));
  const destroyed = pinned.filter((unit) => !existing.has(unit));
  if (destroyed.length > 0)
    printMessage(
      `It may also have data of destroyed units: ${foldInstanceNames(destroyed).join(', ')}`,
    );
  const waiting = [...covered, ...unsaved];
  const sticky = pinned.filter((unit) => existing.has(unit) && !waiting.includes(unit));
  if (sticky.length > 0) {
    const line = `These units have their data there, and will begin empty elsewhere: ${foldInstanceNames(sticky).join(', ')}`;
    printMessage(line);
  }
  await confirm(terminal, options, 'Remove it, and place its units elsewhere?');
  const results: MachineForgottenBody[] = [];
  for (const id of machines) {
    // The cluster no longer knows the name afterwards.
    const name = withHostNames(id);
    const forgotten = await client.forgetMachine(id);
    results.push(forgotten);
    if (forgotten.result !== 'pending') printText(resultText(name, forgotten));
  }
  await printResult(results);
  const servers = await client.servers().catch(() => null);
  if (servers?.isManaged === true && servers.votes.voters === 2)
    terminal.printError('warning: two servers vote now, so none may fail: add a third one');
  const pending = results.filter(({ result }) => result === 'pending');
  if (pending.length > 0) {
    throw new CommandFailedError(
      `${pending.map(({ machine }) => machine).join(', ')} is not removed yet: the leader does it as soon as there is one, and nothing that must not run twice can be up there any more`,
    );
  }
}

function refusalText({ id, awaySince }: MachineBody): string {
  const rule = 'this command removes only a machine that is down';
  return awaySince === null
    ? `machine ${id} is there: ${rule}. If it has just failed, try again when \`musterctl list-machines\` shows it as absent. To remove a working machine, run \`musterctl leave\` on it`
    : `machine ${id} is away after an orderly stop of its musterd: ${rule}`;
}

function resultText(machine: string, { result }: MachineForgottenBody): string {
  return result === 'unknown'
    ? `Nothing is known of machine ${machine}.`
    : `Machine ${machine} is removed.`;
}
