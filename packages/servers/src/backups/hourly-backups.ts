import { mkdir } from 'node:fs/promises';
import { formatBytes, messageOf } from '@muster/core';
import { isRestorePending } from '@muster/core/recovery';
import type { BackupHealth } from '@muster/core/recovery';
import { backupDirectory, listBackups, saveBackup } from './backup-files.ts';
import type { SavedBackup } from './backup-files.ts';
import { missingDiskBytes, openSnapshotSource, packBackupWithoutTrees } from './backup-maker.ts';
import type { BackupDependencies } from './backup-maker.ts';

interface HourlyBackupOptions extends BackupDependencies {
  readonly isEnabled: () => boolean;
  /** Receives the state of the hourly backups, or undefined if they are disabled. */
  readonly report: (health: BackupHealth | undefined) => void;
}

const intervalMs = 3_600_000;
const retryMs = 300_000;

/** Saves a backup to this server's disk each hour, if the data has changed. */
export class HourlyBackups {
  readonly #parts: HourlyBackupOptions;
  /** When the next attempt is due, in boot-clock ms. Null until the existing backups are listed. */
  #dueAt: number | null = null;
  #health: BackupHealth = { savedAt: null };
  /** The last backup that this process saved, and the fingerprint of etcd's data just before. */
  #last: { readonly name: string; readonly fingerprint: string } | null = null;

  constructor(parts: HourlyBackupOptions) {
    this.#parts = parts;
  }

  /** Saves a backup if one is due. It may be called at any time, and reports failures itself. */
  async pass(signal: AbortSignal): Promise<void> {
    const { clock, log, state, isEnabled, knownRevision, report } = this.#parts;
    if (!isEnabled()) return report(undefined);
    try {
      this.#dueAt ??= this.#resume(await listBackups(state));
      // Skip the backup until the store is verified: a foreign store's backups would displace ours.
      if (clock.monotonic() >= this.#dueAt && knownRevision() !== null) await this.#attempt(signal);
    } catch (error) {
      if (signal.aborted) return;
      const problem = messageOf(error);
      if (problem !== this.#health.problem) log.warn({ err: error }, 'cannot save a backup');
      this.#health = { ...this.#health, problem };
      this.#dueAt = clock.monotonic() + retryMs;
    }
    report(this.#health);
  }

  /** Schedules the first attempt an hour after the newest backup, so that restarts add none. */
  #resume([newest]: readonly SavedBackup[]): number {
    const { clock } = this.#parts;
    this.#health = { savedAt: newest?.savedAt ?? null };
    const age = clock.now() - (newest?.savedAt ?? -Infinity);
    return clock.monotonic() + (age < 0 ? 0 : Math.max(0, intervalMs - age));
  }

  async #attempt(signal: AbortSignal): Promise<void> {
    const { clock, log, state } = this.#parts;
    const origin = await openSnapshotSource(this.#parts);
    try {
      // Until a restore is accepted, new backups must not rotate out those from before it.
      if (isRestorePending(await origin.data.restore())) {
        this.#health = { savedAt: this.#health.savedAt };
        this.#dueAt = clock.monotonic() + retryMs;
        return;
      }
      const savedAt = Math.round(clock.now());
      const fingerprint = await origin.data.fingerprint();
      const [newest] = await listBackups(state);
      if (this.#last?.fingerprint !== fingerprint || this.#last.name !== newest?.name) {
        await assertDiskSpace(backupDirectory(state), origin.status.databaseBytes);
        const chunks = packBackupWithoutTrees(this.#parts, origin, signal);
        const name = await saveBackup(state, chunks, savedAt);
        this.#last = { name, fingerprint };
        log.info({ file: name }, 'saved a backup');
      }
      this.#health = { savedAt };
      this.#dueAt = clock.monotonic() + intervalMs;
    } finally {
      origin.data.close();
    }
  }
}

/** Checks the free space in the backup directory itself, which may be a separate file system. */
async function assertDiskSpace(directory: string, databaseBytes: number): Promise<void> {
  await mkdir(directory, { recursive: true, mode: 0o700 });
  const lack = await missingDiskBytes(directory, databaseBytes);
  if (lack === 0) return;
  throw new Error(`the disk of ${directory} has too little room: free ${formatBytes(lack)} there`);
}
