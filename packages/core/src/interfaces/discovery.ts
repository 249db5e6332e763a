import type { Credential } from '../model/credential.ts';
import type { Origin, Revision } from '../model/unit.ts';
import type { Unsubscribe } from '../runtime/clock.ts';

export interface WatchedSnapshot<T> {
  /** Credentials by name, addresses by `<unit>/<machine>`. The map never changes. */
  readonly records: ReadonlyMap<string, T>;
  /** Records that cannot be parsed. `records` keeps what this process last read of them. */
  readonly unreadable: readonly string[];
}

/** A machine's copy of all records of one kind. The first call of a method starts the watch. */
export interface WatchedRecords<T> {
  /**
   * Returns the same object until a record changes, also during an outage.
   * @throws {StoreUnavailableError} when the records have never been read completely
   * @throws {StoreUntrustedError}
   */
  snapshot(): WatchedSnapshot<T>;
  /** Calls back after the first read, and when a record or the trust in the store has changed. */
  onChange(listener: () => void): Unsubscribe;
  /**
   * Returns whether the copy has every change up to this revision. Unless the watch has shown that
   * already, it costs one read, for which etcd sorts all records of the kind.
   * @throws {StoreUnavailableError}
   */
  isCompleteTo(revision: Revision): Promise<boolean>;
}

export interface CredentialWrite {
  readonly name: string;
  readonly value: Uint8Array;
  readonly origin: Origin;
  /** false: units get the value at their next start. */
  readonly restartsUnits: boolean;
  readonly certificate?: Credential['certificate'];
  /** The value to keep for an undo. `same`: the one that `previous` has kept. Absent: none. */
  readonly former?: Uint8Array | 'same' | undefined;
  readonly isOnTrial?: boolean;
  readonly rollback?: string;
  /** The record that this was decided from. null: there must be none. */
  readonly previous: Credential | null;
}

/**
 * Reads and writes credentials in etcd itself. All methods throw {StoreUnavailableError} and
 * {StoreUntrustedError}. Reads throw {ConflictError} if what is stored is damaged.
 */
export interface CredentialRegistry {
  /** Of these methods, etcd allows a worker only this one. null: the credential is not set. */
  record(name: string): Promise<Credential | null>;
  /** Reads the record and the value at one revision. null: the credential is not set. */
  read(name: string): Promise<{ readonly credential: Credential; readonly value: Buffer } | null>;
  /** Returns the value that this record keeps for an undo. null: it keeps none, or has changed. */
  readFormer(credential: Credential): Promise<Buffer | null>;
  /**
   * Returns the new record. null: the stored one is not `previous`, and nothing was written.
   * @throws {InvalidInputError} when the name is not valid or the value too large
   */
  set(write: CredentialWrite): Promise<Credential | null>;
  /** Returns the revision of the removal. null: the record has another mod revision. */
  remove(name: string, expect: Revision): Promise<Revision | null>;
}
