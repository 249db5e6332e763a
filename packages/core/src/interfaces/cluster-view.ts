import type { BackupStorage } from '../model/backup-storage.ts';
import type { MachineData } from '../model/data-copy.ts';
import type { DataOperation } from '../model/data-operation.ts';
import type { Identity } from '../model/access.ts';
import type { Address } from '../model/address.ts';
import { isHolder } from '../model/assignment.ts';
import type { Assignment, Placement } from '../model/assignment.ts';
import type { RollingUpdate } from '../model/rolling-update.ts';
import type { Brake, CorruptRecord, Leader, LostTerm } from '../model/cluster.ts';
import type { Policy } from '../model/cluster-settings.ts';
import type { Credential } from '../model/credential.ts';
import type { EncryptionSettings } from '../model/encryption.ts';
import type { FirewallSettings } from '../model/firewall.ts';
import type { Reachability } from '../model/reachability.ts';
import type { RunningRelease } from '../model/releases.ts';
import type { StickyPin } from '../model/pin.ts';
import type { JobRuns } from '../model/job-run.ts';
import type { StoredLimits } from '../model/limits.ts';
import type { MachineLoss, Machine, OperatorMetadata } from '../model/machine.ts';
import type { Maintenance } from '../model/maintenance.ts';
import type { Rebalance, RequestedMoves } from '../model/move.ts';
import type { AlertState, NotifySettings } from '../model/notify.ts';
import type { PackageUpdates } from '../model/package-updates.ts';
import type { Project, ProjectRevision } from '../model/project.ts';
import type { SyncAttempt } from '../model/sync-attempt.ts';
import type { AcmeAccount, ProxyReport, RouteHost } from '../model/route.ts';
import type { TimerRecord } from '../model/timer.ts';
import type { Digest, BundleReplicas, Bundle, BundleCopyRecord } from '../model/bundle.ts';
import type { Revision, Unit } from '../model/unit.ts';
import type { UnitState } from '../model/unit-state.ts';
import type { UpdateGroup } from '../model/update.ts';
import type { KeptCopyRelease } from '../recovery/kept.ts';
import type { Restore } from '../recovery/restore.ts';
import type { EtcdMaintenanceLock } from '../recovery/server-health.ts';
import type { Unsubscribe } from '../runtime/clock.ts';
import { MusterError } from '../runtime/errors.ts';

/** Records by unit name, and then by machine id. */
export type ByUnitAndMachine<T> = ReadonlyMap<string, ReadonlyMap<string, T>>;

/**
 * All records of the cluster at one revision of etcd. Its maps are updated in place, so that
 * callers have to read them before the next await.
 */
export interface ClusterSnapshot {
  readonly revision: Revision;
  readonly clusterId: string;
  /** The format of the store, which `isUpgraded` reads. */
  readonly format: number;
  readonly units: ReadonlyMap<string, Unit>;
  /** The normalised text of each unit file, by hash. */
  readonly files: ReadonlyMap<string, string>;
  /** Mod revision of each `file/` key, by hash. */
  readonly fileRevisions: ReadonlyMap<string, Revision>;
  readonly machines: ReadonlyMap<string, Machine>;
  /** The host names of machines that this view has seen leave, by id. They are not in etcd. */
  readonly hostnames?: ReadonlyMap<string, string>;
  /** The absent machines that this view has seen leave, lose a unit or be forgotten, by id. */
  readonly gone?: ReadonlyMap<string, 'missed' | 'forgotten'>;
  /** The releases of the machines without a presence, by id. Empty soon after an upgrade. */
  readonly runningReleases: ReadonlyMap<string, RunningRelease>;
  readonly settings: ReadonlyMap<string, OperatorMetadata>;
  readonly placements: ReadonlyMap<string, Placement>;
  readonly assignments: ByUnitAndMachine<Assignment>;
  readonly states: ByUnitAndMachine<UnitState>;
  readonly addresses: ByUnitAndMachine<Address>;
  /** By unit, including destroyed units. A pin that cannot be parsed is only in `corrupt`. */
  readonly pins: ReadonlyMap<string, StickyPin>;
  /** The runs of `Once=yes` jobs by unit, including destroyed units. */
  readonly runs: ReadonlyMap<string, JobRuns>;
  readonly timers: ReadonlyMap<string, TimerRecord>;
  /** The rolling updates, by template, or by unit name for a unit that is not an instance. */
  readonly changes: ReadonlyMap<string, RollingUpdate>;
  readonly credentials: ReadonlyMap<string, Credential>;
  /** The routed hosts, by host name. */
  readonly routes: ReadonlyMap<string, RouteHost>;
  /** The proxy reports, by the id of the ingress machine. */
  readonly proxies: ReadonlyMap<string, ProxyReport>;
  /** Null if the cluster has no account at a CA. */
  readonly acme: AcmeAccount | null;
  /** Null if notifications are off. */
  readonly notify: NotifySettings | null;
  /** The delivery state of alerts. Null if no problem has begun since alerts were turned on. */
  readonly notified: AlertState | null;
  readonly backupStorage: BackupStorage | null;
  readonly bundles: ReadonlyMap<Digest, Bundle>;
  /** The bundles that each machine has on disk, by machine id and then by digest. */
  readonly bundleCopies: ReadonlyMap<string, ReadonlyMap<Digest, BundleCopyRecord>>;
  /** Null if no leader has chosen bundle replicas yet. */
  readonly bundleReplicas: BundleReplicas | null;
  /** Null if muster has never restored this cluster. */
  readonly restore: Restore | null;
  readonly releases: ByUnitAndMachine<KeptCopyRelease>;
  /** Null if no server has the turn to maintain its member of etcd. */
  readonly serverTurn: EtcdMaintenanceLock | null;
  readonly leader: Leader | null;
  /** Null if the brake has never stopped failover in this cluster. */
  readonly brake: Brake | null;
  /** Null if no leader has reached the API of another machine. */
  readonly reachability: Reachability | null;
  /** Null if no operator has set a policy. */
  readonly policy: Policy | null;
  readonly firewall: FirewallSettings | null;
  readonly encryption: EncryptionSettings | null;
  /** Null if no rebalance is under way, and the last one did not fail. */
  readonly rebalance: Rebalance | null;
  /** Null if no move is under way, except those of a rebalance. */
  readonly moves: RequestedMoves | null;
  /** The terms that leaders have lost lately, by their fence. */
  readonly lostTerms: ReadonlyMap<string, LostTerm>;
  /** The machines that were declared lost, by machine id. */
  readonly losses: ReadonlyMap<string, MachineLoss>;
  /** The cordons, drains and reboots, by machine id. */
  readonly maintenance: ReadonlyMap<string, Maintenance>;
  /** Mod revision of `last-cordon`. 0 if no machine has ever been cordoned. */
  readonly lastCordon: Revision;
  readonly updateGroups: ReadonlyMap<string, UpdateGroup>;
  /** The installation of packages, by update group. */
  readonly packageUpdates: ReadonlyMap<string, PackageUpdates>;
  /** The latest move with data or restore of each unit. */
  readonly dataOperations: ReadonlyMap<string, DataOperation>;
  /** The directories of sticky units on each machine, including the machines that are down. */
  readonly machineData: ReadonlyMap<string, MachineData>;
  readonly projects: ReadonlyMap<string, Project>;
  /** The latest commit that a sync has found, by project. */
  readonly attempts: ReadonlyMap<string, SyncAttempt>;
  /** The limits, by project. `allProjectLimits` adds the projects whose record is corrupt. */
  readonly limits: ReadonlyMap<string, StoredLimits>;
  /** The stored revisions, by project and then by revision number. */
  readonly projectRevisions: ReadonlyMap<string, ReadonlyMap<number, ProjectRevision>>;
  /** The records that cannot be parsed, sorted by key. */
  readonly corrupt: readonly CorruptRecord[];
}

/** Keeps a snapshot of the cluster up to date with a watch. */
export interface ClusterView {
  /**
   * Returns the latest snapshot. If this is the same object as before, nothing has changed. Do not
   * compare revisions instead: a restored store can have the same revision with other records.
   * @throws {StoreUnavailableError} when the records have not been read completely yet
   * @throws {StoreUntrustedError}
   */
  snapshot(): ClusterSnapshot;
  /**
   * Returns when etcd last responded, in ms since the epoch, if that is more than a few seconds
   * ago. Snapshots are stale from that time on. Returns null while etcd responds.
   */
  silentSince(): number | null;
  /**
   * Waits for a snapshot that contains this revision.
   * @throws {StoreUnavailableError} after `timeoutMs`
   */
  atLeast(revision: Revision, timeoutMs: number): Promise<ClusterSnapshot>;
  /**
   * Reads all records again.
   * @throws {StoreUnavailableError} after `timeoutMs`
   */
  refresh(timeoutMs: number): Promise<void>;
  onChange(listener: () => void): Unsubscribe;
  /**
   * Returns the records that may have changed since this view's previous call. The first call
   * returns `isAll`.
   */
  changed(): ChangedRecords;
  /** Whether the next call of `changed` will include this machine. */
  hasMachineChanged(id: string): boolean;
  close(): Promise<void>;
}

/** A view whose records may come from a member of etcd that has no majority. */
export interface DisplayView extends Pick<
  ClusterView,
  'snapshot' | 'silentSince' | 'atLeast' | 'onChange'
> {
  /** The records of the certificates, if the view was read from such a member. */
  readonly lastKnownHolders?: readonly Identity[];
}

/**
 * Returns the records that may have changed since its previous call, as `ClusterView.changed` does.
 * Returns null for a snapshot that no view has returned, such as a modified copy.
 */
export type ChangeTracker = (snapshot: ClusterSnapshot) => ChangedRecords | null;

/** Records that may have been created, changed or removed. */
export interface ChangedRecords {
  /** If true, any record may have changed, and the other fields are meaningless. */
  readonly isAll: boolean;
  /** Names of units whose `Unit`, `Placement`, `StickyPin` or `JobRuns` may have changed. */
  readonly units: ReadonlySet<string>;
  /** Ids of machines whose `Machine`, `OperatorMetadata` or `Maintenance` may have changed. */
  readonly machines: ReadonlySet<string>;
  /** Names of units of which an `Address` may have changed. */
  readonly addresses: ReadonlySet<string>;
  /** Names of templates and units whose `RollingUpdate` may have changed. */
  readonly changes: ReadonlySet<string>;
  /** Names of credentials that may have changed. */
  readonly credentials: ReadonlySet<string>;
  /** Hashes of unit files that may have changed. */
  readonly files: ReadonlySet<string>;
  /** For each unit, the machines whose `Assignment` may have changed. */
  readonly assignments: ReadonlyMap<string, ReadonlySet<string>>;
  /** For each unit, the machines whose `UnitState` or `KeptCopyRelease` may have changed. */
  readonly states: ReadonlyMap<string, ReadonlySet<string>>;
}

type View = Pick<ClusterView, 'snapshot' | 'onChange'>;

/** Resolves when a snapshot satisfies `fits`, or when the signal aborts. There is no timeout. */
export function untilSnapshot(
  view: View,
  fits: (snapshot: ClusterSnapshot) => boolean,
  signal: AbortSignal,
): Promise<void> {
  return new Promise((resolve) => {
    const check = (): void => {
      const snapshot = snapshotOrNull(view);
      if (!signal.aborted && (snapshot === null || !fits(snapshot))) return;
      unsubscribe();
      signal.removeEventListener('abort', check);
      resolve();
    };
    const unsubscribe = view.onChange(check);
    signal.addEventListener('abort', check);
    check();
  });
}

/** Returns the snapshot, or null while the view is unreadable. `onChange` fires on recovery. */
export function snapshotOrNull<T>(view: { snapshot(): T }): T | null {
  try {
    return view.snapshot();
  } catch (error) {
    if (error instanceof MusterError) return null;
    throw error;
  }
}

/** Returns the assignments of a unit that have the role `holder`, whatever their incarnation. */
export function holderAssignmentsOf({ assignments }: ClusterSnapshot, name: string): Assignment[] {
  return [...(assignments.get(name)?.values() ?? [])].filter(isHolder);
}
