import { firstFewSentences, groupReasons } from '@muster/core';
import type { DrainBody } from '@muster/protocol';
import type { Command } from 'commander';
import { OperationError } from '../../args/errors.ts';
import { explainOldVersion } from '../../connection/assert-current.ts';
import type { Context } from '../../connection/context.ts';
import { findMachine, machineWords, readHostnames } from '../../connection/find-machine.ts';
import { withMachineLabels } from '../../output/machine-label.ts';
import { dataOption, printData } from '../../output/print-data.ts';
import type { DataOptions } from '../../output/print-data.ts';
import { drainPlanLines } from '../../output/drain-lines.ts';
import { waitForDrain } from '../../units/wait-for-drain.ts';
import type { WaitOptions } from '../../progress/follow.ts';

interface Options extends DataOptions, WaitOptions {
  readonly dryRun?: boolean;
  readonly force?: boolean;
}

export function addDrain(program: Command, context: Context): void {
  program
    .command('drain')
    .description('move the units of a machine to others, and give it no new ones')
    .argument('<machine>', machineWords)
    .option('--dry-run', 'only show what would become of its units')
    .option('--force', 'also stop running jobs, and ignore MaxUnavailable=')
    .option('--no-block', 'do not wait for the result')
    .addOption(dataOption())
    .action((name: string, options: Options) => drain(context, name, options));
}

async function drain(
  { connect, terminal }: Context,
  name: string,
  options: Options,
): Promise<void> {
  const { output, dryRun = false, force = false, block, timeout } = options;
  const client = connect();
  const machine = await findMachine(client, name);
  const nameOf = await readHostnames(client);
  if (dryRun) {
    const plan = await client.drainStatus(machine, { isForced: force }).catch(explainOldVersion);
    if (output !== 'text') return printData(terminal, output, plan);
    for (const line of drainPlanLines(plan, nameOf, terminal.hasColour)) terminal.print(line);
    return;
  }
  const begun = await client.drain(machine, force ? { force } : {}).catch(explainOldVersion);
  if (!begun.isPresent) terminal.printError(`warning: machine ${machine} is not present now`);
  if (!block) {
    if (output !== 'text') return printData(terminal, output, begun);
    return terminal.print(`${nameOf(machine)} is being drained.`);
  }
  const waiting = { ...begun, machine, timeout, nameOf, terminal, isQuiet: output !== 'text' };
  const ended = await waitForDrain(client, waiting);
  if (output !== 'text') await printData(terminal, output, ended);
  else for (const line of resultLines(ended, nameOf)) terminal.print(line);
  throwIfHeld(ended, nameOf);
}

type NameOf = (id: string) => string;

/** Says how many units have left, and why others have stayed. */
function resultLines({ machine, moved, of, units }: DrainBody, nameOf: NameOf): string[] {
  const name = nameOf(machine);
  const staying = units.flatMap(({ unit, type, reason }) =>
    type === 'stays' ? [{ unit, reason: withMachineLabels(reason ?? '', nameOf) }] : [],
  );
  const stays = groupReasons(staying).flatMap(({ items }) =>
    firstFewSentences(items, ({ unit, reason }) => `${unit} stays: ${reason}`),
  );
  return [
    `${moved} of ${of} ${of === 1 ? 'unit has' : 'units have'} moved.`,
    ...stays,
    `${name} is drained. \`musterctl uncordon ${name}\` gives it units again.`,
  ];
}

/** @throws {OperationError} if units could have gone but have not */
function throwIfHeld({ machine, units }: DrainBody, nameOf: NameOf): void {
  const left = units.filter(({ type }) => type === 'held' || type === 'failed');
  if (left.length === 0) return;
  const why = firstFewSentences(left, ({ unit, reason }) => `${unit}: ${reason ?? ''}`);
  const isHeld = left.some(({ type }) => type === 'held');
  const hint = isHeld ? `\n\`musterctl drain --force ${nameOf(machine)}\` stops them` : '';
  const text = `not every unit could leave ${nameOf(machine)}:\n  ${why.join('\n  ')}${hint}`;
  throw new OperationError(withMachineLabels(text, nameOf));
}
