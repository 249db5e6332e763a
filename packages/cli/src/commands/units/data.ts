import { unitNameOf } from '@muster/project-files';
import { InvalidArgumentError, Option } from 'commander';
import type { Command } from 'commander';
import { backupSecretOf, backupUnitsOf, escapeControls } from '@muster/core';
import { CommandFailedError, UsageError } from '../../args/errors.ts';
import { assertFreshResponse } from '../../connection/api-errors.ts';
import type { CommandContext } from '../../connection/context.ts';
import { findMachine, machineArgHelp } from '../../connection/find-machine.ts';
import { listSnapshots } from '../../data-operations/list-snapshots.ts';
import { cancelOperation, listOperations } from '../../data-operations/manage-operations.ts';
import { restoreData } from '../../data-operations/restore-data.ts';
import { dataBackupText } from '../../output/backup-lines.ts';
import type { DataBackup } from '../../output/backup-lines.ts';
import { yesOption } from '../../output/confirm.ts';
import type { ConfirmOptions } from '../../output/confirm.ts';
import { formatByteSize } from '../../output/plain-text.ts';
import { printData, textFormatOption } from '../../output/print-data.ts';
import type { OutputOptions } from '../../output/print-data.ts';
import { formatTable } from '../../output/table.ts';
import { formatLocalDateTime } from '../../output/time-text.ts';
import { runInUnit } from './run.ts';

interface RestoreOptions extends ConfirmOptions {
  readonly to?: string;
  readonly snapshot?: string;
  readonly empty?: boolean;
  readonly timeout?: number;
}

const unitHelp = 'a unit with Backup=, one that shares its backup, or a project with one backup';

export function defineDataVerb(data: Command, context: CommandContext): void {
  data.description('back up and restore the data of units');
  data
    .command('list', { isDefault: true })
    .description('list the units with Backup=, or the snapshots of one')
    .argument('[unit]', unitHelp)
    .addOption(textFormatOption())
    .action((unit: string | undefined, options: OutputOptions) =>
      unit === undefined ? listUnits(context) : showSnapshots(context, unit, options),
    );
  data
    .command('backup')
    .description("back up a unit's data now")
    .argument('<unit>', unitHelp)
    .action(async (unit: string, _: unknown, verb: Command) => {
      const { job } = backupUnitsOf((await findBackup(context, unit)).unit);
      await runInUnit(context, job, [], { ...verb.optsWithGlobals(), tty: false });
    });
  data
    .command('restore')
    .description("replace a unit's data with a snapshot, on any machine")
    .argument('<unit>', unitHelp)
    .option('--to <machine>', machineArgHelp)
    .option('--snapshot <id>', "the snapshot (default: this cluster's latest)", parseSnapshotId)
    .addOption(new Option('--empty', 'start the unit without data').conflicts('snapshot'))
    .addOption(yesOption())
    .action((unit: string, _: unknown, verb: Command) =>
      restore(context, unit, verb.optsWithGlobals<RestoreOptions>()),
    );
  defineOperationVerbs(data, context);
}

/** `data NAME` is short for `data list NAME`, and stays so for backups named `status` or `cancel`. */
function defineOperationVerbs(data: Command, context: CommandContext): void {
  const namesBackup = async (word: string): Promise<boolean> =>
    backupNamed(await context.connect().dataBackups(), word) !== undefined;
  data
    .command('status')
    .description('show the latest moves with data and restores')
    .option('--operations', 'show them even if a unit or project with Backup= is named "status"')
    .addOption(textFormatOption())
    .action(async (options: OutputOptions & { readonly operations?: boolean }) =>
      !options.operations && (await namesBackup('status'))
        ? showSnapshots(context, 'status', options)
        : listOperations(context),
    );
  data
    .command('cancel')
    .description('cancel a move with data or a restore')
    .argument('[unit]', 'a unit that "data status" lists')
    .option('--force', 'end it at once, and leave the units and their data as they are')
    .addOption(textFormatOption().hideHelp())
    .action(async (unit: string | undefined, options: OutputOptions, verb: Command) => {
      if (unit !== undefined)
        return cancelOperation(context, unitNameOf(unit), verb.optsWithGlobals());
      if (await namesBackup('cancel')) return showSnapshots(context, 'cancel', options);
      throw new UsageError('name a unit that "musterctl data status" lists');
    });
}

function parseSnapshotId(text: string): string {
  if (/^[0-9a-f]{4,64}$/.test(text)) return text;
  throw new InvalidArgumentError('Give an id that "musterctl data list UNIT" shows.');
}

function backupNamed(all: readonly DataBackup[], argument: string): DataBackup | undefined {
  const name = unitNameOf(argument);
  const [only, other] = all.filter(({ project }) => project === argument);
  return (
    all.find(({ unit }) => unit === name) ??
    all.find(({ units }) => units.includes(name)) ??
    (other ? undefined : only)
  );
}

async function findBackup(
  { connect }: CommandContext,
  argument: string,
  needsSecret = true,
): Promise<DataBackup> {
  const name = unitNameOf(argument);
  const found = backupNamed(await connect().dataBackups(), argument);
  if (found === undefined)
    throw new CommandFailedError(`there is no unit ${name} with Backup=: see musterctl data list`);
  const secret = backupSecretOf(found.project ?? '');
  const { credentials } = await connect().credentials();
  if (needsSecret && !credentials.some((each) => each.name === secret))
    throw new CommandFailedError(
      `the repository is unknown: musterctl credential set ${secret} FILE`,
    );
  return found;
}

async function listUnits(context: CommandContext): Promise<void> {
  const backups = await context.connect().dataBackups();
  const rows = backups.map((each) =>
    [each.unit, each.calendar, each.method, dataBackupText(each, Date.now())].map(escapeControls),
  );
  const header = ['UNIT', 'SCHEDULE', 'METHOD', 'STATE'];
  await context.printResult(backups, () => formatTable(header, rows, false));
  assertFreshResponse(context);
}

async function showSnapshots(context: CommandContext, unit: string, { output }: OutputOptions) {
  const { terminal } = context;
  const snapshots = await listSnapshots(context, await findBackup(context, unit));
  if (output !== 'text') return printData(terminal, output, snapshots);
  const own = (await context.connect().cluster()).id;
  const rows = snapshots.map(({ id, at, bytes, method, series, cluster }) => [
    id.slice(0, 8),
    formatLocalDateTime(at),
    formatByteSize(bytes),
    ...[method, series, cluster === own ? 'this' : cluster.slice(0, 8)].map(escapeControls),
  ]);
  const head = ['ID', 'TIME', 'SIZE', 'METHOD', 'SERIES', 'CLUSTER'];
  terminal.print(formatTable(head, rows, false).join('\n'));
}

async function restore(context: CommandContext, unit: string, options: RestoreOptions) {
  const { to, empty = false } = options;
  const backup = await findBackup(context, unit, !empty);
  const machine = to === undefined ? undefined : await findMachine(context.connect(), to);
  const snapshot = empty ? 'empty' : options.snapshot;
  const hostname = await restoreData(context, { ...options, backup, machine, snapshot });
  context.terminal.print(`${backup.unit} is ${empty ? 'empty' : 'restored'} on ${hostname}.`);
}
