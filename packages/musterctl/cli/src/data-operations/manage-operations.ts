import { escapeControls } from '@muster/core/text/printable';
import type { DataOperationBody } from '@muster/protocol/bodies';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import { assertFreshResponse } from '@muster/cli-base/connection/api-errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { hostnameResolver, machinesWithName } from '@muster/cli-base/connection/find-machine';
import { confirm } from '@muster/cli-base/output/confirm';
import type { ConfirmOptions } from '@muster/cli-base/output/confirm';
import { formatByteSize } from '@muster/cli-base/output/plain-text';
import { formatTable } from '@muster/cli-base/output/table';
import { ageText } from '@muster/cli-base/output/time-text';
import { awaitOutcome } from './carry-out.ts';
import { copyTable } from './data-copies.ts';
import { followOperation } from './follow-operation.ts';
import { warnOfLostMachine } from './say-price.ts';

/** Implements `musterctl data status`. */
export async function listOperations(context: CommandContext): Promise<void> {
  const operations = await context.connect().dataOperations();
  const copies = await context.connect().dataCopies();
  const presentName = await hostnameResolver(context.connect());
  const known = (await context.connect().machineNames())?.machines ?? [];
  const nameOf = (id: string): string =>
    known.find((machine) => machine.id === id)?.hostname ?? presentName(id);
  const rows = operations.map((each) =>
    [
      each.unit,
      kindText(each),
      nameOf((each.undo && each.oldDataOn) || each.to),
      ageText(each.at, Date.now()),
      stateText(each),
    ].map(escapeControls),
  );
  await context.printResult(operations, () => [
    ...formatTable(['UNIT', 'KIND', 'TO', 'AGE', 'STATE'], rows, false),
    ...(copies?.copies.length ? ['', ...copyTable(copies)] : []),
  ]);
  assertFreshResponse(context);
}

function kindText({ kind, undo, copy }: DataOperationBody): string {
  if (copy !== undefined) return 'use-copy';
  return undo ? 'undo' : kind;
}

function stateText({ phase, result, error, waitsFor, messages, bytes }: DataOperationBody): string {
  if (result === 'done') return result;
  if (result !== null)
    return `${phase === 'over' ? result : 'unfinished'}: ${inOneLine(error ?? '')}`;
  if (waitsFor !== null) return `waiting: ${waitsFor}`;
  const step = messages.at(-1) ?? 'Preparing';
  return bytes === null ? step : `${step}: ${formatByteSize(bytes)}`;
}

function inOneLine(text: string): string {
  return text
    .trim()
    .replace(/([^\s.:;,!?])\s*\n/g, '$1. ')
    .replace(/\s+/g, ' ');
}

/** Implements `musterctl data cancel`. */
export async function cancelOperation(
  context: CommandContext,
  unit: string,
  { force = false, timeout }: { readonly force?: boolean; readonly timeout?: number },
): Promise<void> {
  const { terminal } = context;
  const nameOf = await hostnameResolver(context.connect());
  const { operation, revision } = await context.connect().cancelDataOperation(unit, force);
  if (operation === null) return;
  const { kind, to, units, launched, loaded } = operation;
  if (!force) {
    const request = { kind, unit, to, nameOf, timeout };
    const { state, error } = await followOperation(context, request, { operation, revision });
    if (state.phase !== 'over' && error !== undefined) throw error;
    return terminal.print(`The ${kind} of ${unit} is canceled.`);
  }
  terminal.print(
    `The ${kind} of ${unit} has ended. The units and all copies of their data stay as they are.`,
  );
  if (operation.canUndo === true)
    terminal.print(`To return to the old data: musterctl data undo ${unit}`);
  if (launched.length + loaded.length === 0) return;
  terminal.print('If their data are complete, run:');
  if (kind === 'restore') {
    const guards = units
      .filter((name) => name.endsWith('.service'))
      .map((name) => `'/etc/systemd/system/${name}.d/muster-data-restore.conf'`);
    terminal.print(
      escapeControls(`  on ${nameOf(to)}: rm -f ${guards.join(' ')}; systemctl daemon-reload`),
    );
  }
  if (loaded.length > 0) terminal.print(`  musterctl load --no-block ${loaded.join(' ')}`);
  if (launched.length > 0) terminal.print(`  musterctl start ${launched.join(' ')}`);
}

/** Implements `musterctl data undo`. */
export async function undoRestore(
  context: CommandContext,
  unit: string,
  options: ConfirmOptions & { readonly timeout?: number },
): Promise<void> {
  const { terminal } = context;
  const client = context.connect();
  const nameOf = await hostnameResolver(client);

  // Without such a restore, the request is refused with the reason, or follows a running undo.
  const restore = (await client.dataOperations()).find((each) => each.unit === unit);
  const step = (await client.dataWayBack(unit)).find(({ code }) => code === 'undo');
  if (restore !== undefined && (restore.canUndo === true || step !== undefined)) {
    const id = restore.oldDataOn ?? '';
    const [machine] = await machinesWithName(client, id);
    const home = escapeControls(machine?.hostname ?? id);
    if (machine?.state !== 'present') {
      // A dead machine without a certificate of muster has no records either, and counts as former.
      const reason =
        machine?.state === 'absent' || machine?.isDown === true
          ? 'is down: start it, and try again'
          : 'is down or was removed from the cluster';
      throw new CommandFailedError(`the old data of ${unit} are on ${home}, which ${reason}`);
    }
    const age = ageText(restore.restoredAt ?? restore.at, Date.now());
    const price =
      step?.text ?? `This will set aside all that ${unit} has written since its restore ${age} ago`;
    terminal.printError(escapeControls(`${price}.`));
    await warnOfLostMachine(context, unit);
    await confirm(terminal, options, `Stop ${unit}, and return to its old data on ${home}?`);
  }

  const { operation, revision } = await client.undoDataRestore(unit);
  if (operation === null) return;
  const request = {
    kind: 'restore',
    isUndo: true,
    unit,
    to: operation.to,
    nameOf,
    timeout: options.timeout,
  } as const;
  await awaitOutcome(
    context,
    request,
    await followOperation(context, request, { operation, revision }),
  );
  terminal.print(
    escapeControls(`${unit} has its old data again, on ${nameOf(operation.oldDataOn ?? '')}.`),
  );
}
