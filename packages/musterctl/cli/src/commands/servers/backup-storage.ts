import { setTimeout as sleep } from 'node:timers/promises';
import type { Command } from 'commander';
import { escapeControls } from '@muster/core/text/printable';
import type { BackupStorageBody } from '@muster/protocol/bodies';
import { CommandFailedError } from '@muster/cli-base/args/errors';
import { readResticEnv } from '@muster/setup/read-restic-env';
import { assertFreshResponse } from '@muster/cli-base/connection/api-errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { textFormatOption } from '@muster/cli-base/output/print-data';
import { ageText, formatLocalDateTime } from '@muster/cli-base/output/time-text';

const pollMs = 500;

const pauseTexts = {
  trial: 'a test restore writes no backups',
  hold: 'no backup is written before "musterctl accept"',
};

export function defineBackupStorageVerb(verb: Command, context: CommandContext): void {
  const { connect } = context;
  verb.description('keep the backups of the cluster and its data off-site');
  verb
    .command('set')
    .description('test and set the storage, or change its keys')
    .argument('<file>', "a file with restic's variables, or -")
    .option('--force', 'change the location, and leave the old snapshots behind')
    .addOption(textFormatOption())
    .action((file: string, _: unknown, command: Command) =>
      setStorage(context, file, command.optsWithGlobals()),
    );
  verb
    .command('show')
    .description('show the storage, and the last backup of the cluster')
    .addOption(textFormatOption())
    .action(async () => {
      await show(context, await connect().backupStorage());
      assertFreshResponse(context);
    });
  verb
    .command('run')
    .description('back up the cluster now, and verify its backups')
    .addOption(textFormatOption())
    .action(async () => {
      const body = await connect().requestClusterBackup();
      if (body.storage?.pausedBy) throw new CommandFailedError(pauseTexts[body.storage.pausedBy]);
      await show(context, await awaitBackup(context, body));
    });
  verb
    .command('off')
    .description('end the backups to the storage, and remove its keys')
    .addOption(textFormatOption())
    .action(async () => {
      const { storage } = await connect().backupStorage();
      await context.printResult(await connect().removeBackupStorage(), () => [
        'Only projects with a secret of their own are backed up now.',
        ...(storage === null
          ? []
          : [
              `The snapshots stay in ${escapeControls(storage.location)}. Set it again to restore them.`,
            ]),
      ]);
    });
}

async function setStorage(
  context: CommandContext,
  file: string,
  { force = false }: { readonly force?: boolean },
): Promise<void> {
  const { connect, printText, terminal } = context;
  const { text, location } = await readResticEnv(file);
  printText(`Testing ${escapeControls(location)}`);
  const body = await connect().setBackupStorage({ env: text, force });
  for (const warning of body.warnings ?? [])
    terminal.printError(`warning: ${escapeControls(warning)}`);
  printText(
    'The storage is set. Keep the file outside the cluster: it restores everything, and gives root.',
  );
  printText(
    "Machines with a Backup= unit get the storage's keys, which can delete every backup, so turn on versioning there, and let noncurrent versions expire after 30 days.",
  );
  await show(context, body.storage?.pausedBy ? body : await awaitBackup(context, body));
}

async function awaitBackup(
  { connect, printText }: CommandContext,
  requested: BackupStorageBody,
): Promise<BackupStorageBody> {
  printText('Waiting for the leader to back up the cluster');
  let body = requested;
  while (body.revision < requested.revision || body.storage?.isRequested) {
    await sleep(pollMs);
    body = await connect().backupStorage();
    if (body.silentSince != null)
      throw new CommandFailedError(
        'etcd does not answer, so the result is unknown: see "musterctl status"',
      );
  }
  const why = body.storage === null ? 'the storage was turned off' : body.storage.failure?.why;
  if (why === undefined) return body;
  throw new CommandFailedError(`the cluster is not backed up: ${escapeControls(why)}`);
}

function show({ printResult }: CommandContext, body: BackupStorageBody) {
  return printResult(body, () => linesOf(body).map(escapeControls));
}

function linesOf({ storage }: BackupStorageBody): string[] {
  if (storage === null) return ['There is no backup storage: musterctl backup-storage set FILE'];
  const { location, savedAt, pausedBy, failure } = storage;
  const age =
    savedAt === null ? 'no backup yet' : `last good backup ${ageText(savedAt, Date.now())} ago`;
  const lines = [`Storage: ${location}`, `Cluster: ${age}`];
  if (pausedBy !== null) lines.push(`Paused:  ${pauseTexts[pausedBy]}`);
  if (failure !== null)
    lines.push(`Failing: since ${formatLocalDateTime(failure.since)}: ${failure.why}`);
  return lines;
}
