import type { ApiClient } from '@muster/api/client';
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

interface Options extends DataOptions {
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
    .option('--no-block', 'do not wait until it is there')
    .addOption(dataOption())
    .action((unit: string, machine: string, options: Options, command: Command) =>
      move(context, command, { ...command.optsWithGlobals(), ...options, unit, machine }),
    );
}

async function move(
  { connect, terminal }: Context,
  command: Command,
  request: Options & { readonly unit: string; readonly machine: string },
): Promise<void> {
  const client = connect(command);
  const machine = await findMachine(client, request.machine);
  const hostnames = new Map((await client.machines()).map(({ id, hostname }) => [id, hostname]));
  const nameOf = (id: string): string => hostnames.get(id) ?? id;
  const name = unitNameOf(request.unit);
  const begun = await client.moveUnit(name, machine).catch(explainOldVersion);
  const { result, revision, units } = begun;
  const print = async (text: string): Promise<void> => {
    if (request.output === 'text') terminal.print(text);
    else await printData(terminal, request.output, { ...begun, machine });
  };
  if (result === 'there') return print(`${name} is on ${nameOf(machine)} already.`);
  const others = units.filter((unit) => unit !== name);
  const along = others.length === 0 ? '' : `, with ${others.join(', ')}`;
  if (!request.block) return print(`${name} goes to ${nameOf(machine)}${along}.`);
  const limitMs = request.timeout === undefined ? null : request.timeout * 1000;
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
