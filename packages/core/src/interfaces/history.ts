import { MusterError } from '../runtime/errors.ts';
import type { Identity } from '../model/access.ts';
import type { Assignment } from '../model/assignment.ts';
import type { Brake, Leader } from '../model/cluster.ts';
import type { Policy } from '../model/cluster-settings.ts';
import type { RollingUpdate } from '../model/rolling-update.ts';
import type { Credential } from '../model/credential.ts';
import type { EncryptionSettings } from '../model/encryption.ts';
import type { FirewallSettings } from '../model/firewall.ts';
import type { StickyPin } from '../model/pin.ts';
import type { MachineLoss, Machine, OperatorMetadata } from '../model/machine.ts';
import type { Maintenance } from '../model/maintenance.ts';
import type { PackageUpdates } from '../model/package-updates.ts';
import type { Project, ProjectRevision } from '../model/project.ts';
import type { Origin, Revision, Unit } from '../model/unit.ts';
import type { UpdateGroup } from '../model/update.ts';
import type { UnitState } from '../model/unit-state.ts';
import type { Rebalance } from '../model/move.ts';
import type { Restore } from '../recovery/restore.ts';

/**
 * Records who removed a unit or an assignment, which the deleted record itself cannot show. It is
 * stored under `audit` in the same transaction, and overwritten by the next entry, so earlier
 * entries are in etcd's history. A `musterctl run` has no record, and is logged here too.
 */
export type RemovalAuditEntry =
  | {
      readonly type: 'run';
      readonly id: string;
      readonly unit: string;
      readonly machine: string;
      /** The program that is run, or null for the unit's own command. */
      readonly program: string | null;
      readonly origin: Origin;
    }
  | {
      /** A revision was removed to free disk space. */
      readonly type: 'expired';
      readonly project: string;
      readonly number: number;
      readonly origin: Origin;
    }
  | { readonly type: 'destroyed'; readonly unit: string; readonly origin: Origin }
  | {
      readonly type: 'withdrawn';
      readonly unit: string;
      readonly machine: string;
      /** A human-readable explanation of why the assignment was withdrawn. */
      readonly reason: string;
      /** When the assignment was withdrawn, in ms since the epoch. */
      readonly at: number;
      /** The fence of the leader that withdrew the assignment. Absent if it was not recorded. */
      readonly fence?: Revision;
    };

/** A record before and after a transaction. `Part` names the key fields that readers need. */
type BeforeAndAfter<Type, T, Part extends string = never> = Readonly<Record<Part, string>> & {
  readonly type: Type;
  /** Null if the transaction created the record. */
  readonly before: T | null;
  /** Null if the transaction removed the record. */
  readonly after: T | null;
};

/**
 * What one transaction did to one record. `index` is the position of the key in the transaction.
 * With the revision it identifies the change, so that every reader derives the same ids for events.
 */
export type RecordChange = { readonly index: number } & (
  | BeforeAndAfter<'unit', Unit, 'unit'>
  | BeforeAndAfter<'assignment', Assignment, 'unit' | 'machine'>
  | BeforeAndAfter<'state', UnitState, 'unit' | 'machine'>
  | BeforeAndAfter<'machine', Machine, 'machine'>
  | BeforeAndAfter<'settings', OperatorMetadata, 'machine'>
  | BeforeAndAfter<'credential', Credential, 'name'>
  | BeforeAndAfter<'home', StickyPin, 'unit'>
  | BeforeAndAfter<'change', RollingUpdate, 'name'>
  | BeforeAndAfter<'holder', Identity>
  | BeforeAndAfter<'leader', Leader>
  | BeforeAndAfter<'brake', Brake>
  | BeforeAndAfter<'policy', Policy>
  | BeforeAndAfter<'firewall', FirewallSettings>
  | BeforeAndAfter<'encryption', EncryptionSettings>
  | BeforeAndAfter<'rebalance', Rebalance>
  | BeforeAndAfter<'restore', Restore>
  | BeforeAndAfter<'loss', MachineLoss, 'machine'>
  | BeforeAndAfter<'maintenance', Maintenance, 'machine'>
  | BeforeAndAfter<'project', Project, 'project'>
  | BeforeAndAfter<'revision', ProjectRevision>
  | BeforeAndAfter<'updates', UpdateGroup, 'group'>
  | BeforeAndAfter<'packages', PackageUpdates, 'group'>
  | { readonly type: 'audit'; readonly entries: readonly RemovalAuditEntry[] }
  /** The transaction wrote a record that cannot be parsed. */
  | { readonly type: 'corrupt'; readonly key: string; readonly problem: string }
);

/**
 * The changes of one transaction. A batch without changes only says that the reader has reached
 * `revision`.
 */
export interface ChangeBatch {
  readonly revision: Revision;
  /** The changes, sorted by `index`. */
  readonly changes: readonly RecordChange[];
}

export interface HistoryQuery {
  /** Selects changes after this revision: `oldest` all retained ones, `now` only new ones. */
  readonly after: Revision | 'oldest' | 'now';
  /** If false, the stream ends with the latest change at the time of the call. */
  readonly follow: boolean;
  /** Aborting this signal ends the stream of batches. */
  readonly signal: AbortSignal;
}

export interface RecordChangeStream {
  /** The revision to which `HistoryQuery.after` was resolved. */
  readonly after: Revision;
  /**
   * Can be iterated once. Each change comes exactly once, also when the connection was interrupted.
   * During an outage of etcd the iteration waits.
   * @throws {HistoryCompactedError} when etcd no longer keeps the next changes
   * @throws {StoreUntrustedError} when etcd was wiped or replaced by another one
   */
  readonly batches: AsyncIterable<ChangeBatch>;
}

/**
 * Reads past changes of the cluster's records. etcd keeps them for the time set as `etcd.compact`.
 */
export interface RecordHistory {
  /**
   * Opens a stream of changes.
   * @throws {HistoryCompactedError}
   * @throws {InvalidInputError} when `after` is a revision that does not exist yet
   * @throws {StoreUnavailableError}
   * @throws {StoreUntrustedError}
   */
  open(query: HistoryQuery): Promise<RecordChangeStream>;
}

/** etcd no longer keeps all changes after the requested revision. */
export class HistoryCompactedError extends MusterError {
  readonly code = 'compacted';
  /** etcd keeps all changes after this revision. */
  readonly oldest: Revision;

  constructor(oldest: Revision, options?: { cause?: unknown }) {
    super(`etcd no longer keeps the changes up to revision ${oldest}`, options);
    this.oldest = oldest;
  }
}
