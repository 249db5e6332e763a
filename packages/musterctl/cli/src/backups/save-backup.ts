import { randomBytes } from 'node:crypto';
import { existsSync, lstatSync, rmSync } from 'node:fs';
import { open, rename, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { createBackupEncryption } from '@muster/cluster-backup/age';
import { checkBackup } from '@muster/cluster-backup/read';
import type { CheckedBackup } from '@muster/cluster-backup/read';
import { UnreachableError } from '@muster/client/endpoint';
import { InvalidInputError, succeeds } from '@muster/core/runtime/errors';
import { escapeControls } from '@muster/core/text/printable';
import { formatBytes, pluralize } from '@muster/core/text/quantities';
import { describeFsError } from '@muster/project-files/disk/file-problem';
import { exitStatus, CommandFailedError, UsageError } from '@muster/cli-base/args/errors';
import type { CommandContext } from '@muster/cli-base/connection/context';
import { TransferProgress } from '@muster/cli-base/output/transfer-progress';
import { foldInstanceNames } from '@muster/cli-base/output/fold-names';
import type { Terminal } from '@muster/cli-base/output/terminal';

export interface BackupOptions {
  readonly recipient?: readonly string[];
  readonly withoutFiles?: boolean;
  readonly force?: boolean;
}

const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

/** Downloads a backup to a temporary file, verifies that file, and then renames it to `path`. */
export async function saveBackup(
  context: CommandContext,
  path: string,
  options: BackupOptions,
): Promise<void> {
  const { terminal } = context;
  const { recipient: recipients = [], withoutFiles = false, force = false } = options;
  if (path === '-' || path === '' || path.endsWith('/')) {
    throw new UsageError('name a file: a backup is read back before it counts as saved');
  }
  const encryption =
    recipients.length === 0 ? null : await createBackupEncryption(recipients).catch(asUsageError);
  const client = context.connect();
  const temporary = join(dirname(path), `.musterctl-backup.${randomBytes(6).toString('hex')}`);
  const progress = new TransferProgress(terminal);
  const cleanUp = removeAtEnd(temporary, terminal);
  let bytes = 0;
  async function* received(): AsyncGenerator<Uint8Array> {
    progress.show('Waiting for the snapshot');
    for await (const chunk of client.backup(withoutFiles ? 'none' : 'available')) {
      bytes += chunk.length;
      if (progress.isDue) progress.show(`Saving ${path} (${formatBytes(bytes)})`);
      yield chunk;
    }
  }
  try {
    assertFree(path, force);
    const chunks = encryption?.encrypt(received()) ?? received();
    await writeFile(temporary, chunks, { flag: 'wx', mode: 0o600, flush: true });
    const checked = await checkBackup({
      path: temporary,
      identities: encryption === null ? [] : [encryption.throwawayIdentity],
      onProgress: (done, total) => {
        if (progress.isDue)
          progress.show(`Checking ${path} (${Math.floor((100 * done) / total)}%)`);
      },
      label: 'the backup that arrived',
    });
    assertFree(path, force);
    const lack = lackOf(checked);
    if (lack !== null && existsSync(path)) {
      throw new CommandFailedError(
        `nothing was saved, because ${lack}: ${escapeControls(path)} may have their last copy, so choose another name`,
      );
    }
    await rename(temporary, path);
    await syncDirectory(dirname(path));
    await report(context, checked, { path, bytes, isEncrypted: encryption !== null });
  } catch (error) {
    if (error instanceof InvalidInputError)
      throw new CommandFailedError(`nothing was saved, because ${error.message}`);
    if (error instanceof UnreachableError && bytes > 0) {
      throw new UnreachableError(
        `the backup broke off, and nothing was saved (${error.message}); try again, and see the log of that musterd`,
      );
    }
    const { code, text } = describeFsError(error);
    if (code !== '') throw new CommandFailedError(`cannot write ${escapeControls(path)}: ${text}`);
    throw error;
  } finally {
    progress.close();
    cleanUp();
  }
}

function asUsageError(error: unknown): never {
  throw error instanceof InvalidInputError ? new UsageError(escapeControls(error.message)) : error;
}

/** Refuses to overwrite without --force, because an old backup may be the last good one. */
function assertFree(path: string, force: boolean): void {
  const found = lstatSync(path, { throwIfNoEntry: false });
  if (found === undefined || (found.isFile() && force)) return;
  throw new CommandFailedError(
    found.isFile()
      ? `${escapeControls(path)} exists: choose another name, or say --force to replace it`
      : `${escapeControls(path)} is not a regular file: choose another name`,
  );
}

/**
 * Removes the file and exits when a termination signal arrives.
 * @returns a function that removes the file and the signal handlers at once
 */
function removeAtEnd(path: string, terminal: Terminal): () => void {
  const cleanUp = (): void => {
    for (const signal of signals) process.off(signal, onSignal);
    // This fails only if creating the file has failed, which is reported instead.
    succeeds(() => rmSync(path, { force: true }));
  };
  const onSignal = (): void => {
    cleanUp();
    terminal.printError('Interrupted.');
    process.exit(exitStatus.interrupted);
  };
  for (const signal of signals) process.on(signal, onSignal);
  return cleanUp;
}

/** Best-effort fsync: some file systems lack it, and the directory may be unreadable. */
async function syncDirectory(path: string): Promise<void> {
  const directory = await open(path, 'r').catch(() => null);
  await directory?.sync().catch(() => undefined);
  await directory?.close();
}

/** @throws {CommandFailedError} if the backup lacks files that units need */
async function report(
  { terminal, printResult }: CommandContext,
  { manifest, snapshotBytes, bundles }: CheckedBackup,
  { path, bytes, isEncrypted }: { path: string; bytes: number; isEncrypted: boolean },
): Promise<void> {
  const warn = (line: string): void => terminal.printError(`warning: ${escapeControls(line)}`);
  const files = pluralize(bundles.length, 'upload');
  const contents = `a database of ${formatBytes(snapshotBytes)}${bundles.length === 0 ? '' : `, ${files}`}`;
  const cluster = manifest?.cluster.name ?? '';
  const text = `Saved cluster ${cluster} to ${path} (${formatBytes(bytes)}): ${contents}.`;
  const data = { cluster, path, bytes, isEncrypted, snapshotBytes, trees: bundles.length };
  const omitted = 'It lacks the data that units write, such as databases: see "musterctl data".';
  await printResult(data, `${escapeControls(text)}\n${omitted}`);
  if (!isEncrypted) {
    warn(
      `${path} is not encrypted: whoever reads it can be root on all machines. Use --recipient.`,
    );
  }
  if (manifest?.lacksMajority === true) {
    warn('etcd has no majority. A server that does not answer here may have newer data.');
  }
  const lack = lackOf({ manifest });
  if (lack !== null) {
    throw new CommandFailedError(`${lack}: apply or start these units again, and save another one`);
  }
  if (manifest?.missingTrees !== undefined) {
    warn('the backup lacks files of revisions that no unit has now, which its server cannot get.');
  }
}

/** Describes which units' files are missing from a backup, or returns null if none are. */
function lackOf({ manifest }: Pick<CheckedBackup, 'manifest'>): string | null {
  const units = [...new Set(manifest?.missingTrees?.flatMap((bundle) => bundle.units))];
  if (units.length === 0) return null;
  return `the backup lacks the files of ${escapeControls(foldInstanceNames(units).join(', '))}, which its server cannot get`;
}
