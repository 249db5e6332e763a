import type { Revision } from '@muster/core/model/unit';
import type { EtcdMember } from '@muster/core/model/update';
import { StoreUnavailableError } from '@muster/core/runtime/errors';

/**
 * The store as the rest of this package sees it: keys, revisions, leases and watches as in etcd.
 * `EtcdStore` implements it on etcd3 and `MemoryStore` in memory, so all code above runs on both.
 */
export interface Store {
  /**
   * Reads and writes in one linearizable transaction.
   * @throws {StoreUnavailableError} There was no response. The transaction may have been applied.
   * @throws {StoreFullError} The transaction has a put and etcd has no space. Nothing was applied.
   * @throws {LeaseGoneError} A put names a lease that does not exist. Nothing was applied.
   * @throws {CompactedError} A get names a revision that etcd has compacted.
   * @throws {InvalidInputError} The transaction exceeds etcd's limits. Nothing was applied.
   */
  txn(txn: Txn): Promise<TxnResult>;
  /** Grants a lease. etcd may grant a longer TTL, because its minimum is about 2 seconds. */
  grantLease(ttlSeconds: number): Promise<LeaseGrant>;
  /**
   * Sends one keepalive.
   * @param attempt - how many earlier keepalives have no response yet (default 0). With several
   *   etcd members, a later one also goes to another member.
   */
  renewLease(lease: string, deadlineMs: number, attempt?: number): Promise<LeaseRenewal>;
  /** Returns the remaining and the granted TTL of a lease, or null if it does not exist. */
  leaseLeft(lease: string): Promise<LeaseTimeToLive | null>;
  /** Ends a lease and removes its keys. A lease that does not exist is no error. */
  revokeLease(lease: string): Promise<void>;
  /**
   * Reads the position of the raft log. It is at least as new as anything that was read before.
   * @param key - any key that this client may read
   */
  logPosition(key: string): Promise<RaftLogPosition>;
  /** Discards revisions before this one. Compacting the same revision again is no error. */
  compact(revision: Revision): Promise<void>;
  /**
   * Opens a stream of changes. The stream ends with its first failure and never resumes by itself.
   */
  watch(ranges: readonly WatchRange[], listener: WatchListener): Watch;
  /** Absent if the store has no members that a reboot could take down. */
  readonly members?: EtcdMemberDirectory;
  /** Returns a connection to this machine's own member, or else one to each member. */
  nearestMembers?(): readonly Pick<Store, 'txn'>[];
  close(): Promise<void>;
}

/**
 * Shows whether a store was restored from a backup, whatever its revision says. Each revision takes
 * one entry of etcd's raft log, and other operations take entries too. The number of entries minus
 * the revision therefore never shrinks. A restore starts a new log but keeps the revision or raises
 * it.
 */
export interface RaftLogPosition {
  /** The id that etcd gave its own cluster. Only a restore may change it. */
  readonly etcdCluster: string;
  /**
   * Lower and upper bound of the number of entries minus the revision. They differ because etcd
   * does not report both numbers for the same moment. Absent if etcd does not report its log to
   * this client.
   */
  readonly atLeast?: number;
  readonly atMost?: number;
}

export interface LeaseGrant {
  readonly lease: string;
  readonly ttlSeconds: number;
  /** etcd's raft term, which grows with each election. Absent if the store has no elections. */
  readonly raftTerm?: number;
}

export interface LeaseTimeToLive extends Pick<LeaseGrant, 'raftTerm'> {
  readonly leftSeconds: number;
  readonly grantedSeconds: number;
}

export interface LeaseRenewal extends Pick<LeaseGrant, 'raftTerm'> {
  /** The new TTL, or 0 if the lease does not exist. */
  readonly ttlSeconds: number;
  /** The revision of the member that answered, which may lag behind the others. */
  readonly revision: Revision;
  /**
   * Time from the call of `renewLease` until the answered keepalive was sent. The new time to live
   * counts from that moment.
   */
  readonly sentAfterMs: number;
}

/** `end: null` means this key alone, otherwise all keys in [key, end). */
export interface KeyRange {
  readonly key: string;
  readonly end: string | null;
}

export interface StoredKey {
  readonly key: string;
  readonly value: string;
  readonly createRevision: Revision;
  readonly modRevision: Revision;
  readonly lease: string | null;
}

/** A condition of a transaction. A missing key has the revisions 0 and the lease null. */
export type Compare =
  | { readonly target: 'create' | 'mod'; readonly key: string; readonly equals: Revision }
  | { readonly target: 'lease'; readonly key: string; readonly equals: string | null };

export interface Put {
  readonly type: 'put';
  readonly key: string;
  readonly value: string;
  readonly lease: string | null;
  /**
   * Says that the key is already on `lease`, which the transaction's compares must ensure. etcd
   * then skips checking the writer's permission for every other key of that lease.
   */
  readonly keepsLease?: boolean;
}

export interface Delete {
  readonly type: 'delete';
  readonly key: string;
}

export interface Get {
  readonly type: 'get';
  readonly range: KeyRange;
  /** The maximum number of keys to return. 0 means no limit. */
  readonly limit?: number;
  /** Sorts by mod revision, the newest first, instead of by key. */
  readonly newestFirst?: boolean;
  /** The revision to read at. Defaults to the newest. */
  readonly revision?: Revision;
  /** The member answers from its own data, which needs no majority and may be outdated. */
  readonly isSerializable?: boolean;
}

/**
 * A transaction has at most 128 compares, and 128 operations per branch. It writes no key twice.
 */
export interface Txn {
  readonly compare?: readonly Compare[];
  /** Runs if every compare holds. */
  readonly success: readonly (Put | Delete | Get)[];
  /** Runs if a compare does not hold. */
  readonly failure?: readonly Get[];
}

export interface TxnResult {
  readonly succeeded: boolean;
  /** The store's revision after this transaction, which is the mod revision of the written keys. */
  readonly revision: Revision;
  /** One page for each get of the branch that ran, in the same order. */
  readonly gets: readonly RangePage[];
}

export interface RangePage {
  readonly keys: readonly StoredKey[];
  readonly more: boolean;
  /** The number of keys in the range, regardless of the limit. */
  readonly count: number;
}

/**
 * `before` is the key before the change, or null if it did not exist. It is absent if the watch did
 * not request it (`WatchRange.withBefore`) or etcd has compacted that revision.
 */
export type KeyEvent =
  | { readonly type: 'put'; readonly stored: StoredKey; readonly before?: StoredKey | null }
  | {
      readonly type: 'delete';
      readonly key: string;
      readonly modRevision: Revision;
      readonly before?: StoredKey | null;
    };

export interface WatchRange {
  readonly range: KeyRange;
  /** The first revision whose events are delivered. */
  readonly from: Revision;
  /** Events contain the previous value of the key (`KeyEvent.before`). */
  readonly withBefore?: boolean;
}

export interface WatchListener {
  /** All ranges are being watched. `revision` is the store's revision at that time. */
  opened(revision: Revision): void;
  /**
   * Delivers the changes of one range in order, complete up to `revision`. The changes of one
   * transaction always come in one call. An empty list says that the range did not change up to
   * `revision`.
   */
  events(range: number, events: readonly KeyEvent[], revision: Revision): void;
  /**
   * The stream has ended and calls nothing more. A `CompactedError` says that etcd has compacted
   * the revision `from`.
   */
  failed(error: Error): void;
}

export interface Watch {
  /** The listener is not called after this. */
  close(): void;
  /**
   * Stops events until `resume`; the store keeps them meanwhile. Call it only after `opened`. The
   * watch can still fail while it is paused.
   */
  pause(): void;
  resume(): void;
}

/**
 * A member of etcd is unreachable, silent or without a leader. Another member or a later attempt
 * may answer.
 */
export class MemberUnavailableError extends StoreUnavailableError {}

/** A put names a lease that does not exist or has ended. */
export class LeaseGoneError extends StoreUnavailableError {}

/** The requested revision has been compacted. */
export class CompactedError extends StoreUnavailableError {
  /** The oldest revision that is kept. Null if the store did not report it. */
  readonly oldest: Revision | null;

  constructor(message: string, options: { cause?: unknown; oldest?: Revision } = {}) {
    super(message, options.cause === undefined ? {} : { cause: options.cause });
    this.oldest = options.oldest ?? null;
  }
}

/**
 * The response was larger than this client accepts. The caller has to request fewer keys at a time.
 */
export class ResponseTooLargeError extends StoreUnavailableError {}

export function singleKeyRange(key: string): KeyRange {
  return { key, end: null };
}

/**
 * Returns the range of all keys that begin with `prefix`. Its last character must not be U+FFFF.
 */
export function prefixRange(prefix: string): KeyRange {
  const last = prefix.length - 1;
  return {
    key: prefix,
    end: prefix.slice(0, last) + String.fromCharCode(prefix.charCodeAt(last) + 1),
  };
}

export function get(range: KeyRange, more: Omit<Get, 'type' | 'range'> = {}): Get {
  return { type: 'get', range, ...more };
}

export function getKey(key: string): Get {
  return get(singleKeyRange(key));
}

export async function readKey(store: Store, key: string): Promise<StoredKey | undefined> {
  return (await store.txn({ success: [getKey(key)] })).gets[0]?.keys[0];
}

export function put(key: string, value: string, lease: string | null = null): Put {
  return { type: 'put', key, value, lease };
}

export function remove(key: string): Delete {
  return { type: 'delete', key };
}

/** A compare that holds if the key still has this mod revision, or is absent if that is 0. */
export function unchanged(key: string, modRevision: Revision = 0): Compare {
  return { target: 'mod', key, equals: modRevision };
}

/** Splits a list, because etcd limits the operations of a transaction. */
export function inChunks<T>(items: readonly T[], size: number): T[][] {
  const length = Math.ceil(items.length / size);
  return Array.from({ length }, (_, i) => items.slice(i * size, (i + 1) * size));
}

export function isInRange(range: KeyRange, key: string): boolean {
  return range.end === null ? key === range.key : key >= range.key && key < range.end;
}

export function eventKey(event: KeyEvent): string {
  return event.type === 'put' ? event.stored.key : event.key;
}

/** Returns the revision of the transaction that the event belongs to. */
export function eventRevision(event: KeyEvent): Revision {
  return event.type === 'put' ? event.stored.modRevision : event.modRevision;
}

/** Whether etcd has refused a call because the user may not make it, or does not exist. */
export function isPermissionDenied(error: unknown): boolean {
  return error instanceof Error && error.message.includes('etcdserver: permission denied');
}

/** Where a member of etcd runs. */
export interface MemberLocation {
  readonly id: string;
  /** Host names or IP addresses from this machine's point of view: `localhost` is this machine. */
  readonly hosts: readonly string[];
}

/** The members of a store. Reads throw {StoreUnavailableError} if none of them answers. */
export interface EtcdMemberDirectory {
  /** The host of the member that calls go to, which is therefore known to be reachable. */
  hostInUse?(): string;
  locate(): Promise<readonly MemberLocation[]>;
  /** See `EtcdMemberProber.probe`. @param key - any key that this client may read */
  probe(key: string): Promise<readonly EtcdMember[]>;
}
