import type { StoreConnectivity } from '@muster/core/interfaces/leadership';
import type { Revision } from '@muster/core/model/unit';
import type { Clock, Unsubscribe } from '@muster/core/runtime/clock';
import { StoreFullError, StoreUnavailableError } from '@muster/core/runtime/errors';
import {
  ResponseTooLargeError,
  CompactedError,
  LeaseGoneError,
  MemberUnavailableError,
} from './store.ts';
import type { LeaseGrant, LeaseRenewal, Store } from './store.ts';

/**
 * A process that is registered or leads renews a lease at least every 2 s. After a longer gap
 * between answers the process was stopped or the machine was suspended. The store may have changed
 * unseen.
 */
const maxGapMs = 5_000;

/** A member may answer one renewal with the former raft term. The next follows within this time. */
const termLagMs = 2_500;

/**
 * Returns how long an election of etcd may hold up renewals, counted from the last answered one. A
 * longer gap is an outage: a healthy machine whose last renewal was 2 s earlier, and which needs 1
 * s for the next, might have lost its lease.
 */
export function leaseElectionGraceMs(machineTtlMs: number): number {
  return Math.min(maxGapMs, machineTtlMs - 3000);
}

/** @param tookMs - how long the response with this revision has taken */
type RevisionListener = (revision: Revision, tookMs: number) => void;

/** Connectivity that a missed renewal has ended. It resumes if an etcd election was the cause. */
interface Paused {
  readonly since: number;
  readonly raftTerm: number;
  /** When the first renewal was answered again. */
  resumedAt?: number;
}

/**
 * Tracks whether the store answers, and passes on the revision that its responses contain. The loss
 * of one member of etcd breaks watches, and an election delays renewals. Neither is an outage. A
 * gap of the same length in the network is one, because only an election extends all leases.
 */
export class ConnectivityTracker implements StoreConnectivity {
  readonly #clock: Clock;
  readonly #onChange: (isUnbroken: boolean, error?: unknown) => void;
  #since: number | null = null;
  readonly #graceMs: number;
  #interruptions = 0;
  /** A watch has broken since the last response, so the next may come from another store. */
  #isDisturbed = false;
  /** When a lease was last granted or renewed. */
  #renewedAt = -Infinity;
  #raftTerm = 0;
  #paused: Paused | null = null;
  #answeredAt: number | null = null;
  /** The last value passed to `onChange`. Null before the first response or failure. */
  #isUnbroken: boolean | null = null;
  readonly #onRevision = new Set<RevisionListener>();

  /**
   * @param onChange - called with the first result, and whenever the store starts or stops
   * answering
   * @param graceMs - see `leaseElectionGraceMs`
   */
  constructor(
    clock: Clock,
    onChange: (isUnbroken: boolean, error?: unknown) => void = () => undefined,
    graceMs = 0,
  ) {
    this.#graceMs = graceMs;
    this.#clock = clock;
    this.#onChange = onChange;
  }

  unbrokenSince(): number | null {
    return this.#since;
  }

  answeredAt(): number | null {
    return this.#answeredAt;
  }

  /**
   * Grows when a watch breaks, and at the first response after that, a failure or a gap. Another
   * store may be responding then, so its identity has to be checked again.
   */
  get interruptions(): number {
    return this.#interruptions;
  }

  answered(): void {
    const now = this.#clock.monotonic();
    const gapMs = now - (this.#answeredAt ?? now);
    this.#answeredAt = now;
    const isNew = this.#since === null || gapMs > maxGapMs;
    if (isNew) this.#since = now;
    if (isNew || this.#isDisturbed) this.#interruptions += 1;
    this.#isDisturbed = false;
    this.#notify(true);
  }

  failed(error?: unknown): void {
    this.#since = null;
    this.#paused = null;
    this.#notify(false, error);
  }

  /** Records that an open watch has broken. The next call shows whether etcd is down. */
  disturbed(): void {
    this.#isDisturbed = true;
    this.#interruptions += 1;
  }

  /**
   * Calls the listener with the store's revision after each response that has one, even the same.
   */
  onRevision(listener: RevisionListener): Unsubscribe {
    this.#onRevision.add(listener);
    return () => this.#onRevision.delete(listener);
  }

  #notify(isUnbroken: boolean, error?: unknown): void {
    if (this.#isUnbroken === isUnbroken) return;
    this.#isUnbroken = isUnbroken;
    this.#onChange(isUnbroken, error);
  }

  /** Records whether a call to the store was answered. */
  async record<T>(call: Promise<T>): Promise<T> {
    try {
      const value = await call;
      this.answered();
      return value;
    } catch (error) {
      if (isErrorResponse(error)) this.answered();
      else this.failed(error);
      throw error;
    }
  }

  /** Like `record`, and passes the revision in the response to the listeners. */
  async recordRevision<T extends { readonly revision: Revision }>(
    call: Promise<T>,
    sentAt = this.#clock.monotonic(),
  ): Promise<T> {
    const value = await this.record(call);
    const tookMs = this.#clock.monotonic() - sentAt;
    for (const listener of this.#onRevision) listener(value.revision, tookMs);
    return value;
  }

  /** Like `record`, for a call that grants a lease. */
  async recordGrant(call: Promise<LeaseGrant>): Promise<LeaseGrant> {
    const grant = await this.record(call);
    this.#renewed(grant);
    return grant;
  }

  /** Like `recordRevision`, but a timeout is forgiven if it turns out to be an etcd election. */
  async recordRenewal(call: Promise<LeaseRenewal>): Promise<LeaseRenewal> {
    // Read the term now, as another lease's renewal may report a new one before this one fails.
    const raftTerm = this.#raftTerm;
    const sentAt = this.#clock.monotonic();
    await call.catch((error: unknown) => {
      if (!(error instanceof MemberUnavailableError) || this.#isGraceOver()) return;
      if (this.#since !== null) this.#paused ??= { since: this.#since, raftTerm };
      this.#since = null;
      throw error;
    });
    const renewal = await this.recordRevision(call, sentAt);
    this.#renewed(renewal);
    return renewal;
  }

  #renewed({ raftTerm = 0 }: Pick<LeaseGrant, 'raftTerm'>): void {
    const now = this.#clock.monotonic();
    const paused = this.#paused;
    if (paused !== null) {
      paused.resumedAt ??= now;
      const isOver = this.#isGraceOver() || now - paused.resumedAt > termLagMs;
      const wasElection = !isOver && raftTerm > paused.raftTerm;
      if (wasElection) this.#since = paused.since;
      if (wasElection || isOver) this.#paused = null;
    }
    this.#renewedAt = now;
    this.#raftTerm = Math.max(this.#raftTerm, raftTerm);
  }

  #isGraceOver(): boolean {
    return this.#clock.monotonic() - this.#renewedAt > this.#graceMs;
  }
}

/** Whether an error is a response of the store, such as a refusal, and not a timeout or outage. */
export function isErrorResponse(error: unknown): boolean {
  if (error instanceof LeaseGoneError || error instanceof CompactedError) return true;
  if (error instanceof StoreFullError) return true;
  return error instanceof ResponseTooLargeError || !(error instanceof StoreUnavailableError);
}

/** Returns the same store with the result of every call recorded in the tracker. */
export function trackConnectivity(contact: ConnectivityTracker, store: Store): Store {
  return {
    txn: (txn) => contact.recordRevision(store.txn(txn)),
    grantLease: (ttlSeconds) => contact.recordGrant(store.grantLease(ttlSeconds)),
    renewLease: (lease, deadlineMs) => contact.recordRenewal(store.renewLease(lease, deadlineMs)),
    leaseLeft: (lease) => contact.record(store.leaseLeft(lease)),
    revokeLease: (lease) => contact.record(store.revokeLease(lease)),
    logPosition: (key) => contact.record(store.logPosition(key)),
    // Not recorded: etcd may refuse just this call, and counting an outage would delay failover.
    compact: (revision) => store.compact(revision),
    watch: (ranges, listener) => {
      let isOpen = false;
      return store.watch(ranges, {
        opened: (revision) => {
          isOpen = true;
          contact.answered();
          listener.opened(revision);
        },
        events: (range, events, revision) => listener.events(range, events, revision),
        failed: (error) => {
          if (isOpen && error instanceof MemberUnavailableError) contact.disturbed();
          else if (!isErrorResponse(error)) contact.failed(error);
          listener.failed(error);
        },
      });
    },
    close: () => store.close(),
  };
}
