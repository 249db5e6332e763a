import { mkdir, mkdtemp, readdir, rename, rm, rmdir } from 'node:fs/promises';
import { join } from 'node:path';
import { fallbackOnErrorCodes } from '@muster/core/runtime/errors';
import { writeFileAtomically } from '@muster/host/state-files/atomic-file';

/**
 * An automatic backup, named like `000017-2026-03-01T14.05Z.backup`, plus `.age` if encrypted. The
 * last one before the format of the store was raised has `-before-upgrade` after its time.
 */
export interface SavedBackup {
  readonly name: string;
  /** The sequence number. Backups are ordered by it, because the clock may have been wrong. */
  readonly number: number;
  /** In ms since the epoch, to the minute. */
  readonly savedAt: number;
}

const beforeUpgrade = '-before-upgrade';
const keptNewest = 6;
/**
 * Besides the newest backups, one stays for each of the last periods that have any. An hour keeps
 * its oldest, so that a burst of changes leaves an earlier backup, though not always the last one.
 */
const keptPeriods = [
  { ms: 600_000, count: 6, keeps: 'newest' },
  { ms: 3_600_000, count: 6, keeps: 'oldest' },
  { ms: 86_400_000, count: 7, keeps: 'newest' },
] as const;

export function backupDirectory(state: string): string {
  return join(state, 'backups');
}

/** Lists the automatic backups, newest first. It ignores other files, which are the operator's. */
export async function listBackups(state: string): Promise<SavedBackup[]> {
  const names = await readdir(backupDirectory(state)).catch(fallbackOnErrorCodes(['ENOENT'], []));
  const backups = names.flatMap((name) => {
    const [, number, time = ''] =
      /^(\d{6,15})-([\d-]{10}T\d\d\.\d\dZ)(?:-before-upgrade)?\.backup(?:\.age)?$/.exec(name) ?? [];
    const savedAt = Date.parse(time.replace('.', ':'));
    return Number.isNaN(savedAt) ? [] : [{ name, number: Number(number), savedAt }];
  });
  return backups.sort((a, b) => b.number - a.number);
}

/**
 * Returns the backups to delete, given all of them newest first. The current time is not used, so
 * a wrong clock cannot expire them all.
 */
function expiredBackups(backups: readonly SavedBackup[]): SavedBackup[] {
  const kept = keptPeriods.flatMap(({ ms, count, keeps }) => {
    const periods = [...Map.groupBy(backups, ({ savedAt }) => Math.floor(savedAt / ms)).values()];
    return periods.slice(0, count).map((period) => period.at(keeps === 'newest' ? 0 : -1));
  });
  kept.push(backups.find(({ name }) => name.includes(beforeUpgrade)));
  return backups.slice(keptNewest).filter((backup) => !kept.includes(backup));
}

/** Saves a backup and returns its file name. Older ones are deleted only after it is on disk. */
export async function saveBackup(
  state: string,
  chunks: AsyncIterable<Uint8Array>,
  now: number,
  { isEncrypted = false, isBeforeUpgrade = false } = {},
): Promise<string> {
  const directory = backupDirectory(state);
  const [newest] = await listBackups(state);
  const number = String((newest?.number ?? 0) + 1).padStart(6, '0');
  const time = new Date(now).toISOString().slice(0, 16).replace(':', '.');
  const mark = isBeforeUpgrade ? beforeUpgrade : '';
  const name = `${number}-${time}Z${mark}.backup${isEncrypted ? '.age' : ''}`;
  // With a fixed name, the next backup removes a partial file that a crash has left.
  const partial = join(directory, '.partial');
  await mkdir(directory, { recursive: true, mode: 0o700 });
  await rm(partial, { force: true });
  await writeFileAtomically(join(directory, name), chunks, 0o600, partial);
  for (const old of expiredBackups(await listBackups(state))) await rm(join(directory, old.name));
  return name;
}

/**
 * Deletes the automatic backups of a cluster that this machine leaves, or archives them.
 * @param mayBeLast - no other machine is known to have the cluster's data, so they are archived
 * @returns the directory of the archived backups, or null if none are left
 */
export async function deleteOrArchiveBackups(
  state: string,
  { mayBeLast }: { readonly mayBeLast: boolean },
): Promise<string | null> {
  const directory = backupDirectory(state);
  const backups = await listBackups(state);
  await rm(join(directory, '.partial'), { force: true });
  if (backups.length === 0 || !mayBeLast) {
    for (const { name } of backups) await rm(join(directory, name));
    // The directory stays if it has other files, or is a file system of its own.
    await rmdir(directory).catch(() => undefined);
    return null;
  }
  // Move the backups to a subdirectory, where the rotation of a later cluster cannot delete them.
  const aside = await mkdtemp(join(directory, 'old-'));
  for (const { name } of backups) await rename(join(directory, name), join(aside, name));
  return aside;
}
