import type { Leader } from '../model/cluster.ts';
import type { BackupStorage, BackupStorageSecrets } from '../model/backup-storage.ts';
import type { CredentialRegistry } from './discovery.ts';
import type { RemovalAuditEntry, RecordHistory } from './history.ts';
import type { ProjectRegistry } from './projects.ts';
import type { Rebalance, RequestedMove } from '../model/move.ts';
import type { Assignment, RescheduleHistory } from '../model/assignment.ts';
import type { RollingUpdate, ChangeWrite } from '../model/rolling-update.ts';
import type { EncryptionSettings } from '../model/encryption.ts';
import type { FirewallSettings } from '../model/firewall.ts';
import type { StickyPinFields } from '../model/pin.ts';
import type { MachineLoss, Machine, OperatorMetadata } from '../model/machine.ts';
import type { Maintenance } from '../model/maintenance.ts';
import type { StopGuard } from '../model/stop-guard.ts';
import type { DesiredState, Origin, Revision, Unit } from '../model/unit.ts';
import type { RouteClaimWrite, RouteHost } from '../model/route.ts';
import type { Policy } from '../model/cluster-settings.ts';
import type { PackageUpdates } from '../model/package-updates.ts';
import type { UpdateGroup } from '../model/update.ts';
import type { UnitState } from '../model/unit-state.ts';
import type { Restore } from '../recovery/restore.ts';
import type { KeptCopy, KeptReleaseWrite } from '../recovery/kept.ts';
import type { MachineData } from '../model/data-copy.ts';
import type { DataOperation } from '../model/data-operation.ts';
import type { ClusterSnapshot, ClusterView, DisplayView } from './cluster-view.ts';
import type { NotifySettings, OngoingAlert, AlertWebhookUrls } from '../model/notify.ts';
import type { Digest, Bundle } from '../model/bundle.ts';

/** One unit with everything that is stored about it, read at one revision. */
export interface StoredUnitDetail {
  readonly revision: Revision;
  readonly unit: Unit;
  /** Normalised text of the unit file. Null if `file/<hash>` is missing in etcd. */
  readonly file: string | null;
  /** The unit's failures, as in `Placement`, or null if there are none. */
  readonly failures: RescheduleHistory | null;
  /** The rolling update of the unit or of its template, or null if there is none. */
  readonly change: RollingUpdate | null;
  readonly assignments: readonly Assignment[];
  readonly states: readonly UnitState[];
}

/** Creates, changes or destroys one unit, if nobody else has changed it meanwhile. */
export interface UnitWrite {
  readonly name: string;
  /** The mod revision that the record must have, or 0 if it must not exist. */
  readonly expect: Revision;
  /** Null destroys the unit. */
  readonly set: {
    readonly hash: string;
    /** Normalised text of the unit file. It is written even if `file/<hash>` exists already. */
    readonly file: string;
    readonly desiredState: DesiredState;
    readonly restarts: number;
    readonly rerun?: Revision;
    readonly perMachine?: Unit['perMachine'];
    readonly rolling?: Unit['rolling'];
    readonly project?: Unit['project'];
    readonly origin: Origin;
  } | null;
  /**
   * The file names bundles, and was stored in advance with their records. If it has been deleted
   * since, as after a long pause of this process, the bundles may be gone, so the write conflicts.
   */
  readonly needsStoredText?: true;
  /** Who destroys the unit, for the event that users see. */
  readonly destroyedBy?: Origin;
  /** Present if the leader destroys the unit because others have taken over. */
  readonly guard?: StopGuard;
}

/** The revision of the transaction, or `conflict` if the record had changed and was not written. */
export type UnitWriteResult =
  { readonly type: 'written'; readonly revision: Revision } | { readonly type: 'conflict' };

/** Declares a machine lost, if its loss record still has the mod revision `expect`. */
export interface MachineLossWrite {
  readonly loss: Omit<MachineLoss, 'modRevision'>;
  readonly expect: Revision;
}

/** Sets or removes the pin of a sticky unit, if the record still has the mod revision `expect`. */
export interface StickyPinWrite {
  readonly unit: string;
  /** Null removes the record. */
  readonly pin: StickyPinFields | null;
  readonly expect: Revision;
  /** The mod revision that `placement/<unit>` must still have, or 0 if it must not exist. */
  readonly placementRevision?: Revision;
}

/** Writes the settings of the whole cluster. `expect` is the expected mod revision, or 0. */
interface PolicyRegistry {
  write(policy: Omit<Policy, 'modRevision'>, expect: Revision): Promise<UnitWriteResult>;
  writeEncryption(
    settings: Omit<EncryptionSettings, 'modRevision'>,
    expect: Revision,
  ): Promise<UnitWriteResult>;
  writeFirewall(
    settings: Omit<FirewallSettings, 'modRevision'>,
    expect: Revision,
  ): Promise<UnitWriteResult>;
  /** Writes the rebalance record, or removes it if `rebalance` is null. */
  writeRebalance(
    rebalance: Omit<Rebalance, 'modRevision'> | null,
    expect: Revision,
  ): Promise<UnitWriteResult>;
}

/** The API's access to the record of a restore, and to the copies that were kept after it. */
export interface UpgradeRegistry {
  /** Raises the format of the store to `storeFormat`, unless this leader's term is over. */
  raiseFormat(leader: Pick<Leader, 'createRevision'>): Promise<UnitWriteResult>;
}

export interface RestoreRegistry {
  /** Replaces the record, if it still has `restore.modRevision`. */
  write(restore: Restore): Promise<UnitWriteResult>;
  /** Throws {RestoreHeldError} during a hold. After it has seen none, it stops reading etcd. */
  assertNotHeld(): Promise<void>;
  /**
   * Returns the kept copies of these units. That needs a cluster view, so the result is empty
   * unless a restore is recorded, this machine keeps units, or a view is cached anyway.
   */
  kept(names: readonly string[]): Promise<ReadonlyMap<string, readonly KeptCopy[]>>;
  /**
   * Releases kept copies, so that the restored records apply to them. During a hold, this takes
   * effect when the hold ends. The call is idempotent.
   */
  releaseKept(releases: readonly KeptReleaseWrite[]): Promise<void>;
}

/**
 * The API's access to etcd. During the hold after a restore, each write that would change units
 * throws {RestoreHeldError}, unless it only stops or destroys them.
 */
export interface UnitRegistry {
  /** Reads units with the texts of their unit files. A unit that does not exist is missing. */
  units(
    names: readonly string[],
  ): Promise<ReadonlyMap<string, { readonly unit: Unit; readonly file: string | null }>>;
  /** Reads the records of the rolling updates that concern these units, by `RollingUpdate.name`. */
  changes(units: readonly string[]): Promise<ReadonlyMap<string, RollingUpdate>>;
  /** Whether the cached cluster view, which may be stale, lacks the unit. False without a view. */
  seemsAbsent(name: string): boolean;
  /** Reads one unit by single keys, which is cheap in any cluster. Null if it does not exist. */
  detail(name: string): Promise<StoredUnitDetail | null>;
  /** Writes units in as few transactions as possible. Returns one result for each, in order. */
  write(writes: readonly UnitWrite[], claim?: RouteClaimWrite): Promise<readonly UnitWriteResult[]>;
  /**
   * Reads from etcd itself the revision of the latest claim of a route's host, the proxy or limits,
   * or 0. Pass it to `write`, so that a concurrent claim causes a conflict.
   */
  lastClaim(): Promise<Revision>;
  machine(id: string): Promise<Machine | null>;
  /** Replaces a machine's settings. Here and below, `expect` is the expected mod revision, or 0. */
  writeSettings(
    settings: Omit<OperatorMetadata, 'modRevision'>,
    expect: Revision,
  ): Promise<UnitWriteResult>;
  /** Writes the maintenance record of a machine, or removes it if `maintenance` is null. */
  writeMaintenance(
    machine: string,
    maintenance: Omit<Maintenance, 'machine' | 'modRevision'> | null,
    expect: Revision,
  ): Promise<UnitWriteResult>;
  /** Writes each record independently. `conflict` also means that the machine is present. */
  writeLosses(losses: readonly MachineLossWrite[]): Promise<readonly UnitWriteResult[]>;
  /** Writes an update group, or removes it if `group` is null. */
  writeUpdateGroup(
    name: string,
    group: Omit<UpdateGroup, 'name' | 'modRevision'> | null,
    expect: Revision,
  ): Promise<UnitWriteResult>;
  /** Writes the package updates of a group, or removes them if `updates` is null. */
  writePackageUpdates(
    group: string,
    updates: PackageUpdates | null,
    expect: Revision,
  ): Promise<UnitWriteResult>;
  /** Writes up to 60 pins in each transaction, and ends at the first one that has a conflict. */
  writePins(pins: readonly StickyPinWrite[]): Promise<UnitWriteResult>;
  writeMoves(moves: readonly RequestedMove[], expect: Revision): Promise<UnitWriteResult>;
  /** Writes the audit entry for a `musterctl run` that is about to begin. */
  noteRun(entry: Extract<RemovalAuditEntry, { readonly type: 'run' }>): Promise<void>;
  writeChange(write: ChangeWrite): Promise<UnitWriteResult>;
  /**
   * Returns a view of all records. The first call reads them, which takes a moment. The records are
   * dropped from memory when nobody has used a view for a minute.
   */
  cluster(): Promise<ClusterView>;
  /**
   * Like `cluster`, but if etcd is down before the records are in memory, it reads them from a single
   * member, which needs no majority. No decision and no write may rest on this view.
   */
  clusterForDisplay(): Promise<DisplayView>;
  /**
   * Reads the certificate of the internal CA for routes, as PEM. etcd denies workers this read.
   * Returns null if no host has needed that CA yet.
   */
  routeCaCertificate(): Promise<string | null>;
  /** Replaces the record of a host, unless it has changed since its `modRevision`. */
  writeRoute(route: RouteHost): Promise<UnitWriteResult>;
  readonly credentials: CredentialRegistry;
  readonly history: RecordHistory;
  readonly notify: AlertSettingsRegistry;
  readonly backupStorage: BackupStorageRegistry;
  readonly policy: PolicyRegistry;
  readonly projects: ProjectRegistry;
  readonly restores: RestoreRegistry;
  readonly upgrade: UpgradeRegistry;
  readonly bundles: BundleRegistry;
  readonly dataOperations: DataOperationRegistry;
}

/** The setting of the backup storage. etcd refuses all of these calls to workers. */
interface BackupStorageRegistry {
  /** Returns null if no storage is set. @throws {ConflictError} if the setting is damaged */
  read(): Promise<{
    readonly storage: BackupStorage;
    readonly secrets: BackupStorageSecrets;
  } | null>;
  /** Returns null if the record is not at `storage.modRevision`. Omitted secrets stay as they are. */
  write(storage: BackupStorage, secrets?: BackupStorageSecrets): Promise<Revision | null>;
  remove(): Promise<Revision | null>;
}

interface DataOperationRegistry {
  hasMachineData(machine: string): Promise<boolean>;
  /** Writes what a machine has found on its disks, or removes the record if `data` is null. */
  writeMachineData(
    machine: string,
    data: MachineData | null,
    expect: Revision,
  ): Promise<UnitWriteResult>;
  /** Writes the operation of a unit, or removes it if `operation` is null. */
  write(unit: string, operation: DataOperation | null, expect: Revision): Promise<UnitWriteResult>;
  /** Returns a registry whose writes also have a conflict if this record has changed. */
  whileUnchanged(operation: DataOperation): UnitRegistry;
  /** Whether etcd was restored after the operation was requested, by muster or by its operator. */
  isFromBackup(operation: DataOperation, snapshot: ClusterSnapshot): boolean;
}

/** The settings of notifications. All methods throw {StoreUnavailableError}. */
export interface AlertSettingsRegistry {
  /**
   * Returns null if notifications are off.
   * @throws {ConflictError} if the settings are damaged
   */
  read(): Promise<{ readonly settings: NotifySettings; readonly urls: AlertWebhookUrls } | null>;
  /**
   * Returns the alerts that have begun and not ended, and the id of the last restore or recovery.
   * @throws {ConflictError} if a record is damaged
   */
  readOpen(): Promise<{ readonly restore: string | null; readonly open: readonly OngoingAlert[] }>;
  /** Returns null if the stored settings are not at `settings.modRevision` (0: there are none). */
  write(settings: NotifySettings, urls: AlertWebhookUrls): Promise<Revision | null>;
  /** Removes the settings, the URLs and the delivery state, even if they are corrupt. */
  remove(): Promise<Revision | null>;
}

/** The API's access to the records of bundles. */
export interface BundleRegistry {
  /**
   * Creates or updates the record of a bundle, and holds it. An existing record keeps its latest
   * `downloads` and its `isSafe`.
   * @throws {ConflictError} if others keep changing it
   */
  note(bundle: Omit<Bundle, 'modRevision'>): Promise<Bundle>;
  /**
   * Marks a bundle as safe, unless its record has changed since its copies were counted. That
   * suffices, because a replica deletes its copy only while there is no record.
   * @returns the revision of the write, or null if the record has changed or is gone
   */
  markSafe(bundle: Bundle): Promise<Revision | null>;
  /**
   * Stores unit files ahead of the units or the revision that will use them. The same transaction
   * compares and holds the records of their bundles, so it cannot race with a bundle's removal.
   * Files that stay unused are deleted after 10 minutes.
   * @param files - the normalised texts, by hash
   * @returns the bundles that are missing or not safe; no file that names one of them was stored
   * @throws {ConflictError} if others keep changing the records
   */
  storeTexts(files: ReadonlyMap<string, string>): Promise<readonly Digest[]>;
  /** Sets or clears `Bundle.heldAt`. Records that are missing or change meanwhile are skipped. */
  setHeld(digests: readonly Digest[], isHeld: boolean): Promise<void>;
  /**
   * Removes unit files, and then the records of the bundles that only they have named. It stops if
   * one of the files has been stored again, and skips the records that have changed.
   * @param files - the mod revisions, by hash
   * @returns the bundles whose records were removed
   */
  remove(files: ReadonlyMap<string, Revision>, bundles: readonly Bundle[]): Promise<Digest[]>;
}
