import { ApiError } from '@muster/client';
import type { ApiClient } from '@muster/client';
import type { Command } from 'commander';
import { InterruptedError, OperationError } from '../../args/errors.ts';
import { explainOldVersion } from '../../connection/assert-current.ts';
import type { Context } from '../../connection/context.ts';
import { findMachine, machineWords } from '../../connection/find-machine.ts';
import { withMachineLabels } from '../../output/machine-label.ts';
import { dataOption, printData } from '../../output/print-data.ts';
import type { DataOptions } from '../../output/print-data.ts';
import { untilInterrupted } from '../../progress/until-interrupted.ts';
import { unitNameOf } from '../../directory/file-names.ts';
import { confirm, yesOption } from '../../output/confirm.ts';
import type { ConfirmOptions } from '../../output/confirm.ts';
import { printable } from '../../output/plain-text.ts';
import { openReporter } from '../../progress/report-option.ts';
import { waitForUnits } from '../../units/wait-for-units.ts';

interface Options extends DataOptions, ConfirmOptions {
  /** false: the program does not wait. */
  readonly block: boolean;
  /** The global option --timeout, in seconds. */
  readonly timeout?: number;
}

export function addMove(program: Command, context: Context): void {
  program
    .command('move')
    .description('move a unit to another machine')
    .argument('<unit>', 'name of a unit')
    .argument('<machine>', machineWords)
    .option('--no-block', 'do not wait for the move')
    .addOption(yesOption())
    .addOption(dataOption())
    .action((unit: string, machine: string, options: Options, command: Command) =>
      move(context, command, { ...command.optsWithGlobals(), ...options, unit, machine }),
    );
}

async function move(
  context: Context,
  command: Command,
  request: Options & { readonly unit: string; readonly machine: string },
): Promise<void> {
  const { connect, terminal } = context;
  const client = connect(command);
  const machine = await findMachine(client, request.machine);
  const hostnames = new Map((await client.machines()).map(({ id, hostname }) => [id, hostname]));
  const nameOf = (id: string): string => hostnames.get(id) ?? id;
  const name = unitNameOf(request.unit);
  const begun = await client.moveUnit(name, machine).catch(async (error: unknown) => {
    if (!(error instanceof ApiError) || error.code !== 'leaves-data')
      return explainOldVersion(error);
    terminal.printError(`warning: ${printable(error.message)}`);
    await confirm(
      terminal,
      request,
      `Move it, to run with what ${printable(nameOf(machine))} has?`,
    );
    return client.moveUnit(name, machine, { leaveData: true });
  });
  const { result, revision, units } = begun;
  const print = async (text: string): Promise<void> => {
    if (request.output === 'text') terminal.print(text);
    else await printData(terminal, request.output, { ...begun, machine });
  };
  if (result === 'there') return print(`${name} is on ${nameOf(machine)} already.`);
  const limitMs = request.timeout === undefined ? null : request.timeout * 1000;
  if (result === 'noted') {
    await print(`${name} belongs on ${nameOf(machine)} from now on.`);
    const unit = request.block ? await client.unit(name) : null;
    if (unit === null || unit.desiredState === 'inactive') return;
    // Standard output has the answer as data then.
    const lines = request.output === 'text' ? terminal : { ...terminal, print: () => {} };
    const reporter = await openReporter({ ...context, terminal: lines }, { output: 'text' });
    const plan = { units, until: unit.desiredState, afterRevision: revision, limitMs };
    await waitForUnits(client, { terminal, reporter }, plan);
    return;
  }
  const others = units.filter((unit) => unit !== name);
  const along = others.length === 0 ? '' : `, with ${others.join(', ')}`;
  if (!request.block) return print(`${name} goes to ${nameOf(machine)}${along}.`);
  let failure: string | undefined;
  const isInterrupted = await untilInterrupted(async (signal) => {
    failure = await untilOver(client, name, { revision, limitMs, signal });
  });
  if (isInterrupted) throw new InterruptedError('interrupted; the move goes on');
  const holder = await holderOf(client, name);
  if (holder?.machine === machine && holder.isUp) {
    return print(`${name} is on ${nameOf(machine)}${along}.`);
  }
  const why =
    holder === null ? 'it is on no machine' : ((holder.isUp ? failure : null) ?? holder.reason);
  throw new OperationError(withMachineLabels(`${name} has not moved: ${why}`, nameOf));
}

/**
 * Resolves when the unit has no move any more, with the failure of the move if one was seen.
 * @throws {OperationError} after the limit
 */
async function untilOver(
  client: ApiClient,
  name: string,
  {
    revision: begun,
    limitMs,
    signal,
  }: { readonly revision: number; readonly limitMs: number | null; readonly signal: AbortSignal },
): Promise<string | undefined> {
  let failure: string | undefined;
  const limit = limitMs === null ? null : AbortSignal.timeout(limitMs);
  const either = limit === null ? signal : AbortSignal.any([signal, limit]);
  try {
    for (let last = begun - 1; ;) {
      const { revision, moves } = await client.movesAfter(last, either);
      const own = moves.find(({ units }) => units.includes(name));
      if (revision >= begun && own === undefined) return failure;
      if (revision >= begun) failure ??= own?.failure;
      last = revision;
    }
  } catch (error) {
    if (limit?.aborted !== true) throw error;
    throw new OperationError(`it is not there after ${(limitMs ?? 0) / 1000} s, and goes on`);
  }
}

/** Returns the machine that has the unit, and why; null: none has it. */
async function holderOf(
  client: ApiClient,
  name: string,
): Promise<{ readonly machine: string; readonly isUp: boolean; readonly reason: string } | null> {
  const [explanation, states] = await Promise.all([client.explain(name), client.states()]);
  const holder = explanation.machines.find(({ verdict }) => verdict === 'holds');
  if (holder === undefined) return null;
  const { machine, reason } = holder;
  const state = states.find((each) => each.unit === name && each.machine === machine);
  return { machine, isUp: state?.failure === null, reason: state?.failure ?? reason };
}
