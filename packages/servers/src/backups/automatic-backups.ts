import { mkdir } from 'node:fs/promises';
import { createBackupEncryption } from '@muster/cluster-backup/age';
import type { Revision } from '@muster/core/model/unit';
import { isRestorePending } from '@muster/core/recovery/restore';
import type { BackupHealth } from '@muster/core/recovery/server-health';
import { Mutex } from '@muster/core/runtime/concurrency';
import { messageOf } from '@muster/core/runtime/errors';
import { formatBytes } from '@muster/core/text/quantities';
import type { Config } from '@muster/host/config/config-model';
import type { MemberDataMark, MemberDataReader } from '@muster/registry/members/member-data';
import { backupDirectory, listBackups, saveBackup } from './backup-files.ts';
import type { SavedBackup } from './backup-files.ts';
import { missingDiskBytes, openSnapshotSource, packBackupWithoutBundles } from './backup-maker.ts';
import type { BackupDependencies, SnapshotSource } from './backup-maker.ts';

interface AutomaticBackupOptions extends BackupDependencies {
  readonly settings: () => Config['backups'];
  /** Receives the state of the automatic backups, or undefined if they are disabled. */
  readonly report: (health: BackupHealth | undefined) => void;
}

const intervalMs = 3_600_000;
const retryMs = 300_000;
const checkMs = 30_000;
/** A check begins no sooner than this multiple of the last one's duration, which limits the load. */
export const pauseFactor = 5;

/** Saves a backup to this server's disk soon after an important change, and hourly after others. */
export class AutomaticBackups {
  readonly #parts: AutomaticBackupOptions;
  /** When the next check is due, in boot-clock ms. Null until the existing backups are listed. */
  #checkAt: number | null = null;
  #hourlyAt = 0;
  /** The version of the important records in the last backup. A restart of musterd forgets it. */
  #savedVersion: string | null = null;
  #health: BackupHealth = { savedAt: null };
  /** The last backup that this process saved, and the mark of etcd's data just before. */
  #last: {
    readonly name: string;
    readonly recipients: string;
    readonly mark: MemberDataMark;
  } | null = null;
  readonly #writing = new Mutex();

  constructor(parts: AutomaticBackupOptions) {
    this.#parts = parts;
  }

  /** Saves a backup if one is due. It may be called at any time, and reports failures itself. */
  async pass(signal: AbortSignal): Promise<void> {
    const { clock, log, state, settings, knownRevision, report } = this.#parts;
    if (!settings().enabled) return report(undefined);
    try {
      this.#checkAt ??= this.#resume(await listBackups(state));
      // Skip the backup until the store is verified: a foreign store's backups would displace ours.
      if (clock.monotonic() >= this.#checkAt && knownRevision() !== null) await this.#check(signal);
    } catch (error) {
      if (signal.aborted) return;
      const problem = messageOf(error);
      if (problem !== this.#health.problem) log.warn({ err: error }, 'cannot save a backup');
      this.#checkAt = clock.monotonic() + (this.#health.problem === undefined ? checkMs : retryMs);
      this.#health = { ...this.#health, problem };
    }
    report(this.#health);
  }

  /** Saves a backup that stays until the next upgrade. A failure is both reported and thrown. */
  async saveBeforeUpgrade(signal: AbortSignal): Promise<void> {
    const { settings, report } = this.#parts;
    if (!settings().enabled) return;

    const origin = await openSnapshotSource(this.#parts);
    try {
      await this.#write(
        origin,
        { recipients: settings().recipients, isBeforeUpgrade: true },
        signal,
      );
      this.#health = { savedAt: Math.round(this.#parts.clock.now()) };
    } catch (error) {
      this.#health = { ...this.#health, problem: messageOf(error) };
      throw error;
    } finally {
      origin.data.close();
      report(this.#health);
    }
  }

  /** Delays the first check if there is a recent backup, so that quick restarts add none. */
  #resume([newest]: readonly SavedBackup[]): number {
    const { clock } = this.#parts;
    this.#health = { savedAt: newest?.savedAt ?? null };
    const age = clock.now() - (newest?.savedAt ?? -Infinity);
    return clock.monotonic() + (age >= 0 && age < intervalMs ? checkMs : 0);
  }

  /** Saves a backup if an important record or the recipients have changed, or an hour is over. */
  async #check(signal: AbortSignal): Promise<void> {
    const { admin, clock } = this.#parts;
    const beganAt = clock.monotonic();
    const recipients = this.#parts.settings().recipients;
    // Without a majority this read fails, but then nothing changes either.
    const records = await admin.importantRecordsVersion().catch(() => null);
    const version = records && [records.version, ...recipients].join();
    const hasChanged = version !== null && version !== this.#savedVersion;
    if (hasChanged || beganAt >= this.#hourlyAt) {
      const isSaved = await this.#save(
        { revision: records?.revision ?? 0, hasChanged },
        recipients,
        signal,
      );
      if (isSaved) [this.#savedVersion, this.#hourlyAt] = [version, beganAt + intervalMs];
    }
    const tookMs = clock.monotonic() - beganAt;
    this.#checkAt = beganAt + Math.max(checkMs, tookMs * pauseFactor);
  }

  /** Ensures that the newest backup has this revision. Returns false if a restore forbids that. */
  async #save(
    { revision, hasChanged }: { revision: Revision; hasChanged: boolean },
    recipients: readonly string[],
    signal: AbortSignal,
  ): Promise<boolean> {
    const { clock } = this.#parts;
    const knownRevision = (): Revision => Math.max(revision, this.#parts.knownRevision() ?? 0);
    const origin = await openSnapshotSource({ ...this.#parts, knownRevision });
    try {
      // Until a restore is accepted, new backups must not rotate out those from before it.
      if (isRestorePending(await origin.data.restore())) {
        this.#health = { savedAt: this.#health.savedAt };
        return false;
      }
      const savedAt = Math.round(clock.now());
      // Searching all keys for a change delays starts in a large cluster, so only the hourly check does.
      if (hasChanged || !(await this.#isNewestCurrent(origin.data, recipients)))
        await this.#write(origin, { recipients, isBeforeUpgrade: false }, signal);
      this.#health = { savedAt };
      return true;
    } finally {
      origin.data.close();
    }
  }

  #write(
    origin: SnapshotSource,
    { recipients, isBeforeUpgrade }: { recipients: readonly string[]; isBeforeUpgrade: boolean },
    signal: AbortSignal,
  ): Promise<void> {
    const { clock, log, state } = this.#parts;
    return this.#writing.run(async () => {
      const mark = await origin.data.mark();
      await assertDiskSpace(backupDirectory(state), origin.status.databaseBytes);
      const isEncrypted = recipients.length > 0;
      const encryption = isEncrypted ? await createBackupEncryption(recipients) : null;
      const plain = packBackupWithoutBundles(this.#parts, origin, signal);
      const chunks = encryption?.encrypt(plain) ?? plain;
      const name = await saveBackup(state, chunks, clock.now(), { isEncrypted, isBeforeUpgrade });
      this.#last = { name, recipients: recipients.join(), mark };
      log.info({ file: name }, 'saved a backup');
    });
  }

  async #isNewestCurrent(data: MemberDataReader, recipients: readonly string[]): Promise<boolean> {
    const [newest] = await listBackups(this.#parts.state);
    const last = this.#last;
    if (last === null || last.name !== newest?.name) return false;
    return last.recipients === recipients.join() && !(await data.hasChangedSince(last.mark));
  }
}

/** Checks the free space in the backup directory itself, which may be a separate file system. */
async function assertDiskSpace(directory: string, databaseBytes: number): Promise<void> {
  await mkdir(directory, { recursive: true, mode: 0o700 });
  const lack = await missingDiskBytes(directory, databaseBytes);
  if (lack === 0) return;
  throw new Error(`the disk of ${directory} has too little room: free ${formatBytes(lack)} there`);
}
