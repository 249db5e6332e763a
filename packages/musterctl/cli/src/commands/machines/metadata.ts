import type { Command } from 'commander';
import { escapeControls } from '@muster/core/text/printable';
import { UsageError } from '@muster/cli-base/args/errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { findMachine } from '@muster/cli-base/connection/find-machine';
import { confirm, yesOption } from '@muster/cli-base/output/confirm';
import type { ConfirmOptions } from '@muster/cli-base/output/confirm';
import { machineLabel } from '@muster/cli-base/output/machine-label';
import { textFormatOption } from '@muster/cli-base/output/print-data';

export function defineMetadataVerb(metadata: Command, context: CommandContext): void {
  metadata.description('set or remove metadata of a machine; changes last through reboots');
  const machine = 'machine id (the beginning is enough), host name or address';
  metadata
    .command('set')
    .addOption(yesOption())
    .addOption(textFormatOption())
    .description("set keys; they override the machine's configuration")
    .argument('<machine>', machine)
    .argument('<key=value...>')
    .action((id: string, pairs: string[], options: ConfirmOptions) =>
      patch(context, id, Object.fromEntries(pairs.map(parsePair)), options),
    );
  metadata
    .command('remove')
    .addOption(yesOption())
    .addOption(textFormatOption())
    .description("remove keys, including those from the machine's configuration")
    .argument('<machine>', machine)
    .argument('<key...>')
    .action((id: string, keys: string[], options: ConfirmOptions) =>
      patch(context, id, Object.fromEntries(keys.map((key) => [key, null])), options),
    );
}

async function patch(
  { connect, terminal, printResult }: CommandContext,
  machine: string,
  change: Readonly<Record<string, string | null>>,
  options: ConfirmOptions,
): Promise<void> {
  const client = connect();
  const id = await findMachine(client, machine);
  const plan = await client.metadataPlan(id, change);
  for (const { unit, message } of plan.warnings)
    terminal.printError(escapeControls(`warning: ${unit}: ${message}`));
  if (plan.warnings.length > 0 && terminal.canPrompt) await confirm(terminal, options, 'Go on?');
  const { metadata, isPresent } = await client.patchMetadata(id, change);
  const shown = Object.entries(metadata).map(([key, value]) =>
    value === null ? `${key} removed` : `${key}=${value}`,
  );
  const list = shown.length === 0 ? 'nothing set by hand' : shown.sort().join(', ');
  const text = `Machine ${machineLabel(id)}: ${list}`;
  await printResult({ machine: id, metadata, isPresent }, text);
  if (!isPresent) terminal.printError(`warning: machine ${id} is not present now`);
}

function parsePair(pair: string): [string, string] {
  const equals = pair.indexOf('=');
  if (equals < 1) throw new UsageError(`"${pair}" must be of the form key=value`);
  return [pair.slice(0, equals), pair.slice(equals + 1)];
}
