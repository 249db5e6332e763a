import { unitNameOf } from '@muster/project-files/directory/file-names';
import { Option } from 'commander';
import type { Command } from 'commander';
import type { ApiClient } from '@muster/client/client';
import { clientHelperName } from '@muster/data/operations/helper-units';
import { describeDownload } from '@muster/core/model/unit-state';
import { fallbackOnErrorCodes } from '@muster/core/runtime/errors';
import { escapeControls } from '@muster/core/text/printable';
import { checkUnitName } from '@muster/core/unit-file/unit-name';
import type { MoveBegunBody } from '@muster/protocol/bodies';
import { CommandFailedError, UsageError } from '@muster/cli-base/args/errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import {
  findMachine,
  hostnameResolver,
  machineArgHelp,
} from '@muster/cli-base/connection/find-machine';
import { carryOutDataOperation } from '../../data-operations/carry-out.ts';
import { yesOption } from '@muster/cli-base/output/confirm';
import { withMachineLabels } from '@muster/cli-base/output/machine-label';
import { textFormatOption } from '@muster/cli-base/output/print-data';
import { createUnitReporter, waitTimeoutMs } from '@muster/cli-base/progress/change-options';
import type { WaitOptions } from '@muster/cli-base/progress/poll-operation';
import { waitForMove } from '@muster/cli-base/progress/wait-for-move';
import { printLastHealthyVersionNotice } from '../../units/notices.ts';
import { waitForUnits } from '../../units/wait-for-units.ts';

type Options = WaitOptions & { readonly withData?: boolean; readonly withoutData?: boolean };
type Request = Options & {
  readonly name: string;
  readonly machine: string;
  readonly nameOf: (id: string) => string;
};

export function defineMoveVerb(verb: Command, context: CommandContext): void {
  verb
    .description('move a unit to another machine, with its data')
    .argument('<unit>', 'name of a unit')
    .argument('<machine>', machineArgHelp)
    .option('--with-data', "take a stateful unit's data along, which is the default")
    .addOption(
      new Option('--without-data', 'leave them behind, and use what the machine has').conflicts(
        'withData',
      ),
    )
    .option('--no-block', 'do not wait for the move')
    .addOption(yesOption().hideHelp())
    .addOption(textFormatOption())
    .action(async (unit: string, target: string, options: Options) => {
      const machine = await findMachine(context.connect(), target);
      const nameOf = await hostnameResolver(context.connect());
      const request = { ...options, name: unitNameOf(unit), machine, nameOf };
      const begun = await beginPlainMove(context.connect(), request);
      await (begun === null
        ? moveAlongWithData(context, request)
        : reportPlainMove(context, request, begun));
    });
}

/** Returns null, and changes nothing, if data have to be moved. */
async function beginPlainMove(client: ApiClient, request: Request): Promise<MoveBegunBody | null> {
  const { name, machine, withData = false, withoutData = false } = request;
  if (withoutData) return client.moveUnit(name, machine, { leaveData: true });
  if (withData) return null;

  // An unfinished move continues, whether the leader or an earlier musterctl has begun it.
  const helperName = clientHelperName({ kind: 'move', unit: name });
  const [operations, helper] = await Promise.all([
    client.dataOperations(),
    checkUnitName(helperName) === null ? client.unit(helperName) : null,
  ]);
  const isUnfinished = operations.some(
    ({ unit, kind, phase }) => unit === name && kind === 'move' && phase !== 'over',
  );
  if (isUnfinished || helper !== null) return null;

  return client.moveUnit(name, machine).catch(fallbackOnErrorCodes(['leaves-data'], null));
}

async function moveAlongWithData(context: CommandContext, request: Request): Promise<void> {
  const { printResult, printText } = context;
  const { name, machine, nameOf, timeout, block } = request;
  if (!block)
    throw new UsageError(
      'a move with data always waits: leave out --no-block, or see --without-data',
    );

  const wish = { kind: 'move', unit: name, to: machine, nameOf, timeout } as const;
  const state = await carryOutDataOperation(context, wish);
  const moved = state && {
    units: state.units,
    oldData: state.oldData.map((path) => `${nameOf(state.from ?? '')}:${path}`),
  };
  const result =
    moved === null ? { result: 'there', units: [name] } : { result: 'moved', ...moved };
  const text = `${name} is on ${nameOf(machine)}${moved === null ? ' already' : ', with its data'}.`;
  await printResult({ ...result, machine }, text);
  for (const path of moved?.oldData ?? [])
    printText(escapeControls(`The old data stay in ${path} until you remove them.`));
}

async function reportPlainMove(
  context: CommandContext,
  request: Request,
  begun: MoveBegunBody,
): Promise<void> {
  const { connect, terminal } = context;
  const client = connect();
  const { name, machine, nameOf } = request;
  const { result, revision, units } = begun;
  for (const job of begun.runAgain ?? [])
    terminal.printError(
      `warning: ${job} has finished, and will run again there; Once=yes prevents that`,
    );
  printLastHealthyVersionNotice(terminal, begun);
  const print = (text: string) => context.printResult({ ...begun, machine }, text);
  if (result === 'there') return print(`${name} is on ${nameOf(machine)} already.`);
  if (result === 'noted') {
    await print(`${name} belongs on ${nameOf(machine)} from now on.`);
    const unit = request.block ? await client.unit(name) : null;
    if (unit === null || unit.desiredState === 'inactive') return;
    // With -o json or yaml, standard output already has the result, so text is suppressed.
    const lines = { ...terminal, print: context.printText };
    const reporter = await createUnitReporter({ ...context, terminal: lines }, { output: 'text' });
    const limitMs = waitTimeoutMs(request);
    const plan = { units, until: unit.desiredState, afterRevision: revision, limitMs };
    return waitForUnits(context, reporter, plan);
  }
  const others = units.filter((unit) => unit !== name);
  const along = others.length === 0 ? '' : `, with ${others.join(', ')}`;
  if (!request.block) return print(`${name} goes to ${nameOf(machine)}${along}.`);
  const failure = await waitForMove(client, name, { revision, timeout: request.timeout, terminal });
  const holder = await holderOf(client, name);
  if (holder?.machine === machine && holder.waitsFor !== null)
    terminal.printError(escapeControls(`warning: ${name} is ${holder.waitsFor}`));
  if (holder?.machine === machine && holder.isUp) {
    return print(`${name} is on ${nameOf(machine)}${along}.`);
  }
  const why =
    holder === null ? 'it is on no machine' : ((holder.isUp ? failure : null) ?? holder.reason);
  throw new CommandFailedError(withMachineLabels(`${name} has not moved: ${why}`, nameOf));
}

/** Returns the unit's holder with a failure or placement reason, or null if it has no holder. */
async function holderOf(client: ApiClient, name: string) {
  const [explanation, states] = await Promise.all([client.explain(name), client.states()]);
  const holder = explanation.machines.find(({ verdict }) => verdict === 'holds');
  if (holder === undefined) return null;
  const { machine, reason } = holder;
  const state = states.find((each) => each.unit === name && each.machine === machine);
  const waitsFor = describeDownload(state);
  return { machine, waitsFor, isUp: state?.failure === null, reason: state?.failure ?? reason };
}
