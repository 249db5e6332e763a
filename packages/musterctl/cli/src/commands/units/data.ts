import { unitNameOf } from '@muster/project-files/directory/file-names';
import { InvalidArgumentError, Option } from 'commander';
import type { Command } from 'commander';
import { backupRepairRequest } from '@muster/core/data/backup-job';
import { backupUnitsOf } from '@muster/core/data/backup-names';
import { escapeControls } from '@muster/core/text/printable';
import { chooseSnapshot, isOwnSnapshot } from '@muster/data/operations/snapshots';
import { dataRestoreScript } from '@muster/data/scripts/restore-script';
import { CommandFailedError, UsageError } from '@muster/cli-base/args/errors';
import { assertFreshResponse } from '@muster/cli-base/connection/api-errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { findMachine, machineArgHelp } from '@muster/cli-base/connection/find-machine';
import { acceptData } from '../../data-operations/accept-data.ts';
import { fetchBackupSecretName } from '../../data-operations/backup-secret.ts';
import { listCopies, removeCopy, useCopy } from '../../data-operations/data-copies.ts';
import { clusterIdentity, listSnapshots } from '../../data-operations/list-snapshots.ts';
import type { RepositoryAccess } from '../../data-operations/list-snapshots.ts';
import {
  cancelOperation,
  listOperations,
  undoRestore,
} from '../../data-operations/manage-operations.ts';
import { restoreData } from '../../data-operations/restore-data.ts';
import { pathInSnapshot } from '../../data-operations/snapshot-path.ts';
import { dataBackupText } from '@muster/cli-base/output/backup-lines';
import type { DataBackup } from '@muster/cli-base/output/backup-lines';
import { yesOption } from '@muster/cli-base/output/confirm';
import type { ConfirmOptions } from '@muster/cli-base/output/confirm';
import { formatByteSize } from '@muster/cli-base/output/plain-text';
import { printData, textFormatOption } from '@muster/cli-base/output/print-data';
import type { OutputOptions } from '@muster/cli-base/output/print-data';
import { formatTable } from '@muster/cli-base/output/table';
import { formatLocalDateTime } from '@muster/cli-base/output/time-text';
import { runInUnit } from './run.ts';

interface SnapshotOptions {
  readonly from?: string;
  readonly snapshot?: string;
}

interface ListOptions extends OutputOptions, SnapshotOptions {
  readonly legend?: boolean;
}

interface StatusOptions extends OutputOptions {
  readonly operations?: boolean;
  readonly copies?: boolean;
}

interface RestoreOptions extends ConfirmOptions, SnapshotOptions {
  readonly to?: string;
  readonly partial?: true;
  readonly empty?: boolean;
  readonly waitForStart: boolean;
  readonly timeout?: number;
}

const unitHelp = 'a unit with Backup=, one that shares its backup, or a project with one backup';
const fromOption = (): Option =>
  new Option('--from <unit>', 'take the snapshots of another unit, a former name, or PROJECT/UNIT');
const snapshotOption = (): Option =>
  new Option('--snapshot <id>', "the snapshot (default: this cluster's latest)").argParser(
    parseSnapshotId,
  );

export function defineDataVerb(data: Command, context: CommandContext): void {
  data.description('back up and restore the data of units');
  data
    .command('list', { isDefault: true })
    .description('list the units with Backup=, or the snapshots of one')
    .argument('[unit]', unitHelp)
    .addOption(fromOption())
    .option('--no-legend', 'leave out the header')
    .addOption(textFormatOption())
    .action((unit: string | undefined, options: ListOptions) =>
      unit === undefined ? listUnits(context, options) : showSnapshots(context, unit, options),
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
    .addOption(snapshotOption())
    .addOption(fromOption())
    .option('--partial', 'take what is readable of a damaged snapshot')
    .addOption(
      new Option('--empty', 'start the unit without data, even if it has no Backup=').conflicts([
        'snapshot',
        'from',
        'partial',
      ]),
    )
    .option(
      '--no-wait-for-start',
      'return once the data are in place, and keep them even if the unit fails to start',
    )
    .addOption(yesOption())
    .action((unit: string, _: unknown, verb: Command) =>
      restore(context, unit, verb.optsWithGlobals<RestoreOptions>()),
    );
  defineRepositoryVerbs(data, context);
  defineOperationVerbs(data, context);
  defineCopyVerbs(data, context);
}

function defineRepositoryVerbs(data: Command, context: CommandContext): void {
  data
    .command('get')
    .description('print one file of a snapshot, or a folder as a tar archive')
    .argument('[unit]', unitHelp)
    .argument('[path]', "its path on the machine, or in the unit's only directory")
    .addOption(snapshotOption())
    .addOption(fromOption())
    .addOption(textFormatOption().hideHelp())
    .action(async (unit: string | undefined, path: string | undefined, options: ListOptions) => {
      if (unit !== undefined && path !== undefined) return getFile(context, unit, path, options);
      if (unit === undefined && (await namesBackup(context, 'get')))
        return showSnapshots(context, 'get', options);
      throw new UsageError('name a unit and a file, as in: musterctl data get wiki-db wiki.db');
    });
  data
    .command('repair')
    .description("verify and repair a unit's repository, and take a new snapshot")
    .argument('[unit]', unitHelp)
    .option('--forget', 'remove the snapshots that have lost data')
    .addOption(textFormatOption().hideHelp())
    .action(async (unit: string | undefined, options: OutputOptions, verb: Command) => {
      if (unit !== undefined) return repair(context, unit, verb.optsWithGlobals());
      if (await namesBackup(context, 'repair')) return showSnapshots(context, 'repair', options);
      throw new UsageError('name a unit that "musterctl data list" lists');
    });
  data
    .command('accept')
    .description('keep the present data after a reported empty start, and back them up')
    .argument('[unit]', unitHelp)
    .addOption(yesOption())
    .addOption(textFormatOption().hideHelp())
    .action(async (unit: string | undefined, options: OutputOptions, verb: Command) => {
      if (unit !== undefined) return accept(context, unit, verb.optsWithGlobals());
      if (await namesBackup(context, 'accept')) return showSnapshots(context, 'accept', options);
      throw new UsageError('name a unit that "musterctl data list" lists');
    });
}

/** `data NAME` is short for `data list NAME`, and stays so for backups named like a later subcommand. */
async function namesBackup({ connect }: CommandContext, word: string): Promise<boolean> {
  return backupNamed(await connect().dataBackups(), word) !== undefined;
}

function defineOperationVerbs(data: Command, context: CommandContext): void {
  data
    .command('status')
    .description('show the latest moves with data and restores, and the copies that they have left')
    .option('--copies', 'show only the copies')
    .option('--operations', 'show them even if a unit or project with Backup= is named "status"')
    .addOption(textFormatOption())
    .action(async (options: StatusOptions) => {
      if (options.copies) return listCopies(context);
      if (options.operations || !(await namesBackup(context, 'status')))
        return listOperations(context);
      return showSnapshots(context, 'status', options);
    });
  data
    .command('cancel')
    .description('cancel a move with data or a restore')
    .argument('[unit]', 'a unit that "data status" lists')
    .option('--force', 'end it at once, and leave the units and their data as they are')
    .addOption(textFormatOption().hideHelp())
    .action(async (unit: string | undefined, options: OutputOptions, verb: Command) => {
      if (unit !== undefined)
        return cancelOperation(context, unitNameOf(unit), verb.optsWithGlobals());
      if (await namesBackup(context, 'cancel')) return showSnapshots(context, 'cancel', options);
      throw new UsageError('name a unit that "musterctl data status" lists');
    });
  data
    .command('undo')
    .description('return to the data that the latest restore has replaced')
    .argument('[unit]', unitHelp)
    .addOption(yesOption())
    .addOption(textFormatOption().hideHelp())
    .action(async (name: string | undefined, options: OutputOptions, verb: Command) => {
      if (name !== undefined) {
        const { unit } = await findDataOwner(context, name);
        return undoRestore(context, unit, verb.optsWithGlobals());
      }
      if (await namesBackup(context, 'undo')) return showSnapshots(context, 'undo', options);
      throw new UsageError('name a unit that "musterctl data status" lists');
    });
}

function defineCopyVerbs(data: Command, context: CommandContext): void {
  const verbs = [
    ['use-copy', "go back to a copy of a unit's data, and set the present data aside", useCopy],
    ['remove-copy', "delete a copy of a unit's data for good", removeCopy],
  ] as const;
  for (const [word, description, act] of verbs) {
    data
      .command(word)
      .description(description)
      .argument('[unit]', 'a unit that "data status" lists')
      .argument('[copy]', 'one of its copies there, such as web1:left')
      .addOption(yesOption())
      .addOption(textFormatOption().hideHelp())
      .action(
        async (
          unit: string | undefined,
          id: string | undefined,
          options: OutputOptions,
          verb: Command,
        ) => {
          if (unit !== undefined && id !== undefined)
            return act(context, { unit: unitNameOf(unit), id }, verb.optsWithGlobals());
          if (unit === undefined && (await namesBackup(context, word)))
            return showSnapshots(context, word, options);
          throw new UsageError('name a unit and a copy that "musterctl data status" lists');
        },
      );
  }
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
    throw new CommandFailedError(
      `there is no unit ${name} with Backup=: see musterctl data list. Without one, a unit can only be restored with --empty`,
    );
  if (needsSecret) await assertHasSecret(connect, found.project);
  return found;
}

/** Returns the unit whose backup covers the named one, or else that unit itself. */
async function findDataOwner(
  { connect }: CommandContext,
  argument: string,
): Promise<RepositoryAccess['backup']> {
  const found = backupNamed(await connect().dataBackups(), argument);
  return found ?? { unit: unitNameOf(argument), project: null };
}

async function assertHasSecret(connect: CommandContext['connect'], project: string | null) {
  const secret = await fetchBackupSecretName(connect(), project);
  const { credentials } = await connect().credentials();
  if (!credentials.some((each) => each.name === secret))
    throw new CommandFailedError(
      `the repository is unknown: musterctl backup-storage set FILE, or musterctl secret set ${secret} FILE`,
    );
}

/** A name in `from` that has no backup now is taken for a former unit of the same project. */
async function findRepository(
  context: CommandContext,
  argument: string,
  from: string | undefined,
): Promise<RepositoryAccess> {
  const backup = await findBackup(context, argument, from === undefined);
  if (from === undefined) return { backup };
  const [, project, name] = /^(?:(\w[\w.-]*)\/)?(\w[\w.@-]*)$/.exec(from) ?? [];
  if (name === undefined) throw new UsageError('--from takes UNIT or PROJECT/UNIT');
  // A former name may also be that of the unit's project, or of a unit that shares its backup now.
  const others = (await context.connect().dataBackups()).filter(({ unit }) => unit !== backup.unit);
  const other = project === undefined ? backupNamed(others, name) : undefined;
  const source = {
    unit: other?.unit ?? unitNameOf(name),
    project: project ?? (other ?? backup).project ?? '',
  };
  await assertHasSecret(context.connect, source.project);
  return { backup, source };
}

async function listUnits(context: CommandContext, { from, legend }: ListOptions): Promise<void> {
  if (from !== undefined) throw new UsageError('--from needs the unit that would get the data');
  const backups = await context.connect().dataBackups();
  const rows = backups.map((each) =>
    [each.unit, each.calendar, each.method, dataBackupText(each, Date.now())].map(escapeControls),
  );
  const header = ['UNIT', 'SCHEDULE', 'METHOD', 'STATE'];
  await context.printResult(backups, () =>
    formatTable(legend === false ? null : header, rows, false),
  );
  assertFreshResponse(context);
}

async function showSnapshots(context: CommandContext, unit: string, options: ListOptions) {
  const { output, from, legend } = options;
  const { terminal } = context;
  const snapshots = await listSnapshots(context, await findRepository(context, unit, from));
  if (output !== 'text') return printData(terminal, output, snapshots);
  const own = await clusterIdentity(context);
  const rows = snapshots.map((each) => {
    const { id, at, bytes, method, series, cluster, isPartial } = each;
    const other = cluster === own.cluster ? 'copy' : cluster.slice(0, 8);
    return [
      id.slice(0, 8),
      formatLocalDateTime(at),
      formatByteSize(bytes),
      isPartial ? `${method},partial` : method,
      series,
      isOwnSnapshot(each, own) ? 'this' : other,
    ].map(escapeControls);
  });
  const head = ['ID', 'TIME', 'SIZE', 'METHOD', 'SERIES', 'CLUSTER'];
  terminal.print(formatTable(legend === false ? null : head, rows, false).join('\n'));
}

async function restore(context: CommandContext, unit: string, options: RestoreOptions) {
  const { to, empty = false, partial: isPartial } = options;
  const access = empty
    ? { backup: await findDataOwner(context, unit) }
    : await findRepository(context, unit, options.from);
  const machine = to === undefined ? undefined : await findMachine(context.connect(), to);
  const snapshot = empty ? 'empty' : options.snapshot;
  const hostname = await restoreData(context, {
    ...options,
    ...access,
    machine,
    snapshot,
    isPartial,
  });
  context.terminal.print(
    `${access.backup.unit} is ${empty ? 'empty' : 'restored'} on ${hostname}.`,
  );
}

async function getFile(
  context: CommandContext,
  name: string,
  path: string,
  options: SnapshotOptions,
) {
  const access = await findRepository(context, name, options.from);
  const { unit } = access.source ?? access.backup;
  const own = await clusterIdentity(context);
  await listSnapshots(context, access, async (place, snapshots) => {
    const { id, at, paths, isPartial } = chooseSnapshot(snapshots, {
      unit,
      id: options.snapshot,
      ...own,
    });
    const step = ['dump', unit, id, pathInSnapshot(paths, path)];
    context.terminal.printError(
      `The snapshot is ${id.slice(0, 8)} from ${formatLocalDateTime(at)}.`,
    );
    if (isPartial) context.terminal.printError('warning: it has lost data, perhaps of this file');
    const words = ['bash', '-c', dataRestoreScript, 'muster', 'get', ...step];
    await runInUnit(context, place.unit, words, { machine: place.machine, tty: false });
  });
}

async function accept(
  context: CommandContext,
  name: string,
  options: ConfirmOptions & { readonly timeout?: number },
) {
  const backup = await findBackup(context, name);
  await acceptData(context, backup, options);
  await runInUnit(context, backupUnitsOf(backup.unit).job, [], { ...options, tty: false });
}

/** The backup's job does the repair, so that it goes on without musterctl. */
async function repair(
  context: CommandContext,
  name: string,
  options: { readonly forget?: boolean; readonly timeout?: number },
) {
  const { unit } = await findBackup(context, name);
  const { job } = backupUnitsOf(unit);
  const request = backupRepairRequest(unit, options.forget === true);
  await runInUnit(context, job, request, { tty: false });
  await runInUnit(context, job, [], { ...options, tty: false });
}
