import { syncBackupSecrets } from '@muster/control/credentials/backup-secrets';
import { backupPauseOf } from '@muster/core/data/backup-secret';
import type { ResticVariables } from '@muster/core/data/restic-env';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { UnitRegistry } from '@muster/core/interfaces/unit-registry';
import { clusterBackupIntervalMs } from '@muster/core/model/backup-storage';
import type { BackupStorage } from '@muster/core/model/backup-storage';
import { isClockTrusted } from '@muster/core/runtime/clock';
import { messageOf } from '@muster/core/runtime/errors';
import type { ClockAndLog } from '@muster/core/runtime/log';
import type { EtcdAdmin } from '@muster/registry/members/etcd-admin';
import { pauseFactor } from './automatic-backups.ts';
import type { BackupUploader } from './backup-maker.ts';
import { clusterBackupFile } from './claim-storage.ts';
import type { Restic } from './restic.ts';

interface OffsiteBackupOptions extends ClockAndLog {
  readonly units: UnitRegistry;
  readonly admin: Pick<EtcdAdmin, 'importantRecordsVersion'>;
  readonly openRestic: (variables: ResticVariables, signal: AbortSignal) => Restic;
  readonly withArchive: BackupUploader;
}

type Outcome = Pick<BackupStorage, 'saved' | 'verified' | 'failure'>;

const minuteMs = 60_000;
const hourMs = 3_600_000;
/** One part is read at the first backup after 18 hours, so at least once a day. */
const verifyAfterMs = 24 * hourMs - clusterBackupIntervalMs;
const partCount = 28;
const slow = { seconds: 3600 };
/** Each restore has a tag, so a second copy of the cluster cannot displace the first one's backups. */
const retention = [
  '--group-by=tags',
  '--keep-last=20',
  '--keep-hourly=48',
  '--keep-daily=14',
  '--keep-monthly=12',
];

/** Copies the cluster to its backup storage, and verifies the repository. The leader runs this. */
export class OffsiteBackups {
  readonly #options: OffsiteBackupOptions;
  /** Before this time, in boot-clock ms, only a request causes a backup. */
  #checkAt = 0;

  constructor(options: OffsiteBackupOptions) {
    this.#options = options;
  }

  /** Takes a backup if one is due. @throws if etcd fails; other failures are stored there */
  async pass(signal: AbortSignal): Promise<void> {
    const { units, clock, log } = this.#options;
    const snapshot = (await units.cluster()).snapshot();
    if (snapshot.backupStorage === null || backupPauseOf(snapshot) !== null) return;
    if (!isRequested(snapshot.backupStorage) && clock.monotonic() < this.#checkAt) return;
    this.#checkAt = clock.monotonic() + minuteMs / 2;
    const setting = await units.backupStorage.read();
    if (setting === null) return;
    const { storage, secrets } = setting;
    const isCurrent =
      storage.saved?.version === (await this.#versionOf(snapshot)) &&
      !this.#isOlder(storage.saved, clusterBackupIntervalMs);
    if (isCurrent && !isRequested(storage) && storage.failure === undefined) return;
    // The backup should have the secrets, but a damaged one must not prevent it.
    await syncBackupSecrets(units, snapshot, clock.now()).catch((err: unknown) =>
      log.warn({ err }, 'cannot update the backup secrets of projects'),
    );
    const version = await this.#versionOf(snapshot);
    const restic = this.#options.openRestic(secrets.variables, signal);
    const beganAt = clock.monotonic();
    const outcome = await this.#attempt(restic, { snapshot, storage, version }, signal);
    const restMs = (clock.monotonic() - beganAt) * (pauseFactor - 1);
    // The pause doubles with each failure.
    const failingMs = outcome.failure === undefined ? 0 : clock.now() - outcome.failure.since;
    this.#checkAt = clock.monotonic() + Math.min(Math.max(failingMs, restMs, minuteMs), hourMs);
    await this.#record(storage, outcome);
  }

  async #versionOf({
    restore,
    notify,
    policy,
    firewall,
    encryption,
  }: ClusterSnapshot): Promise<string> {
    const { version } = await this.#options.admin.importantRecordsVersion();
    return [
      version,
      ...[restore, notify, policy, firewall, encryption].map((each) => each?.modRevision),
    ].join();
  }

  /** A time far in the future counts as old, because it comes from a wrong clock. */
  #isOlder(event: { readonly at: number } | undefined, ms: number): boolean {
    return event === undefined || Math.abs(this.#options.clock.now() - event.at) >= ms;
  }

  async #attempt(
    restic: Restic,
    {
      snapshot,
      storage,
      version,
    }: { snapshot: ClusterSnapshot; storage: BackupStorage; version: string },
    signal: AbortSignal,
  ): Promise<Outcome> {
    const { clock, log, withArchive } = this.#options;
    const at = Math.round(clock.now());
    const host = ['--host', snapshot.clusterId];
    const tag = snapshot.restore === null ? [] : ['--tag', `restore=${snapshot.restore.id}`];
    const { verified } = storage;
    let isUnverified = storage.failure?.isUnverified ?? false;
    const isDaily = this.#isOlder(verified, verifyAfterMs);
    const part = ((verified?.part ?? 0) % partCount) + 1;
    const check = ['check', '--no-lock'];
    if (isUnverified || isRequested(storage)) check.push('--read-data');
    else if (isDaily) check.push(`--read-data-subset=${part}/${partCount}`);
    try {
      // This removes only stale locks, and fails soon if the storage does not answer.
      await restic(['unlock']);
      const save = ['backup', ...host, ...tag, '--stdin', '--stdin-filename', clusterBackupFile];
      await withArchive((input) => restic(save, { ...slow, mode: 'archive', input }), signal);
      isUnverified = true;
      await restic(check, slow);
      log.info({ location: storage.location }, 'saved a backup in the backup storage');
      if (isDaily && isClockTrusted(clock)) {
        // An append-only storage refuses this, which makes no backup worse.
        await restic(
          ['forget', ...host, '--path', clusterBackupFile, ...retention, '--prune'],
          slow,
        ).catch((err: unknown) =>
          log.warn({ err }, 'cannot expire old backups in the backup storage'),
        );
      }
      return {
        saved: { at, version },
        verified: isDaily ? { at, part } : verified,
        failure: undefined,
      };
    } catch (err) {
      signal.throwIfAborted();
      log.warn({ err }, 'cannot save a backup in the backup storage');
      return {
        failure: { why: messageOf(err), since: storage.failure?.since ?? at, isUnverified },
      };
    }
  }

  /** Stores the outcome, unless the storage has been set anew meanwhile. */
  async #record(attempted: BackupStorage, outcome: Outcome): Promise<void> {
    const { backupStorage } = this.#options.units;
    for (;;) {
      const current = (await backupStorage.read())?.storage;
      if (current === undefined || current.origin.at !== attempted.origin.at) return;
      const answered = Math.max(current.answered, attempted.requests);
      if ((await backupStorage.write({ ...current, ...outcome, answered })) !== null) return;
    }
  }
}

function isRequested({ requests, answered }: BackupStorage): boolean {
  return requests > answered;
}
